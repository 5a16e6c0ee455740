using Replication.Kv.Machine;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks stamped entries against a table that forgets nothing: each write executes once, and a repeated
/// result is the original one and goes to its principal.</summary>
internal sealed class StampOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    private readonly Dictionary<(long Writer, long Sequence), (LogId Id, long Principal, ulong Result)> _executed = [];

    /// <summary>Checks an entry that is applied for the first time, and returns whether it was executed.</summary>
    public bool Applied(LogId id, StampHeader stamps, ReadOnlySpan<byte> result)
    {
        switch ((CommandResultCode)result[0])
        {
            case CommandResultCode.Repeated:
                CheckRepeated(id, stamps.First, CommandResult.OriginalOf(new() { Result = result.ToArray() }));
                return false;
            case CommandResultCode.StampRefused or CommandResultCode.ResultWithheld:
                cluster.Probes.Reached(Probe.StampRefused);
                return false;
            default:
                CheckExecuted(id, stamps, result);
                return true;
        }
    }

    private void CheckExecuted(LogId id, StampHeader stamps, ReadOnlySpan<byte> result)
    {
        int partBytes = PutMerger.OneDone.Length + StoreResult.TrailerBytes;
        bool hasParts = stamps.IsMerged && result.StartsWith(PutMerger.OneDone);
        int part = 0;
        for (ReadOnlySpan<byte> rest = stamps.Runs; !rest.IsEmpty; rest = rest[StampRun.Bytes..])
        {
            StampRun run = StampRun.Read(rest);
            for (long sequence = run.First; sequence < run.First + run.Count; sequence++, part++)
            {
                ulong own = StateHash.Of(hasParts ? result.Slice(part * partBytes, partBytes) : result);
                if (!_executed.TryAdd((run.Writer, sequence), (id, run.Principal, own)))
                {
                    oracle.Violate("stamp-once", $"entry {id} executes write {sequence} of writer {run.Writer} again");
                }
            }
        }

        if (stamps.IsResent)
        {
            cluster.Probes.Reached(Probe.ResentWriteExecuted);
        }
    }

    private void CheckRepeated(LogId id, in WriteAttempt attempt, in ProposalCompletion original)
    {
        cluster.Probes.Reached(attempt.IsResent ? Probe.StampedResultRepeated : Probe.FirstAttemptOvertaken);
        if (_executed.GetValueOrDefault((attempt.Writer, attempt.Sequence))
            != (original.Id, attempt.Principal, StateHash.Of(original.Result.Span)))
        {
            oracle.Violate("stamp-result", $"entry {id} repeats a result that does not belong to {attempt}");
        }
    }
}
