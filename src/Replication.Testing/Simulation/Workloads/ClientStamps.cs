using Replication.Errors;
using Replication.Kv.Machine;
using Replication.Sessions;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Workloads;

/// <summary>Stamps one client's writes as a remote client does, and resends them by the production decision.</summary>
internal sealed class ClientStamps(SimulatedCluster cluster, int client)
{
    private const long MaxDelayNanoseconds = 3_000_000_000;

    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Stamps, client + 1);
    private readonly Dictionary<int, WriteBasis> _bases = [];
    private RetryState _retry;
    private long _beganAt;
    private long _sequence;

    /// <summary>Learns a basis from a replica that the client calls. Now and then it starts a new history.</summary>
    public void Visit(GroupReplica replica)
    {
        WriteBasis basis = _bases[replica.Of.Index] = replica.Group.Proposals.Stamper.Basis;
        if (!basis.IsNone && _random.Chance(0.002))
        {
            long incarnation = replica.Subject.Duties!.Machine.PublishedHead!.Incarnation + 1;
            byte[] payload = StoreCommand.Of(StoreCommandKind.Begin, _random.Below(long.MaxValue), incarnation)
                .ToPayload();
            _ = new SimulatedGroupClient(replica).ProposeAsync(payload, CancellationToken.None).AsTask();
        }
    }

    /// <summary>Stamps most writes. The node stamps the rest, as it does for embedded and older clients.</summary>
    public void Begin(ClientCall call)
    {
        (_retry, _beganAt) = (new(TimeSpan.FromMilliseconds(cluster.Config.ClientTimeoutMilliseconds)), cluster.Now);
        call.NextStamp = _random.Below(10) switch
        {
            0 => null,
            1 => WriteStamp.Unstamped,
            2 => NewStamp(call) with { Basis = default },
            _ => NewStamp(call),
        };
    }

    /// <summary>Draws how long an attempt is held up, so that a later one may overtake it.</summary>
    public long DrawDelay() => _random.Chance(0.05) ? _random.Below(MaxDelayNanoseconds) : 0;

    /// <summary>Decides what follows a failed attempt, and prepares the next one's stamp.</summary>
    public RetryStep After(ClientCall call, ClientAnswer answer)
    {
        AttemptFailure failure = answer.Kind == AnswerKind.Unknown ? AttemptFailure.Unknown
            : answer.Reason == WriteStamp.Refused ? AttemptFailure.StampRefused
            : AttemptFailure.Transient;
        TimeSpan elapsed = new((cluster.Now - _beganAt) / TimeSpan.NanosecondsPerTick);
        RetryStep step = _retry.After(CallKind.RepeatableWrite, failure, elapsed);
        if (failure == AttemptFailure.Unknown && answer.Reason == WriteStamp.Refused)
        {
            step = _retry.After(CallKind.RepeatableWrite, AttemptFailure.StampRefused, elapsed);
        }

        // Credentials can change between two attempts.
        call.NextStamp = step == RetryStep.Restamp || cluster.Config.HasCarelessClients
            ? NewStamp(call)
            : call.NextStamp! with { IsResent = _retry.MayHaveExecuted, Principal = _random.Chance(0.05) ? 1 : 0 };
        return step;
    }

    private WriteStamp NewStamp(ClientCall call) => new(client + 1, ++_sequence, _bases.GetValueOrDefault(call.Group));
}
