using Replication.StateMachines;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Clients that use everything a revisioned store offers.</summary>
/// <remarks>In a plan, a call's key is its <see cref="StoreAction"/> times the number of groups, plus its group. Its
/// value is a time to live in milliseconds. The other arguments follow from its number.</remarks>
internal sealed class StoreClients : ClientWorkload
{
    // Covers a tick of the lease clock, and the margin for a clock that runs slow by a quarter.
    private static readonly TimeSpan ExpiryGrace = TimeSpan.FromSeconds(15);

    private static readonly (StoreAction Action, int Weight)[] Weights =
    [
        (StoreAction.Put, 24), (StoreAction.Transaction, 32), (StoreAction.Tentative, 10), (StoreAction.Outcome, 10),
        (StoreAction.Get, 40), (StoreAction.Scan, 50), (StoreAction.Watch, 24), (StoreAction.Compact, 1),
        (StoreAction.Hold, 1), (StoreAction.Grant, 4), (StoreAction.KeepAlive, 10), (StoreAction.Revoke, 1),
        (StoreAction.GetLease, 6), (StoreAction.CollectionTransaction, 5),
    ];

    private static readonly StoreAction[] Actions =
        [.. Weights.SelectMany(each => Enumerable.Repeat(each.Action, each.Weight))];

    private readonly CallScript? _script;
    private readonly StoreRequests[] _groups;
    private readonly Queue<(long At, int Group, ClientRequest Request)> _final = new();

    public StoreClients(SimulatedCluster cluster, CallScript? script)
        : base(cluster, script)
    {
        _script = script;
        _groups = [.. Enumerable.Range(0, cluster.Config.Groups).Select(_ => new StoreRequests(cluster))];
    }

    /// <summary>Gets the reference replica of the first group.</summary>
    public ReferenceStore Reference => _groups[0].Reference;

    protected override bool HasDrawnFinal => _final.Count == 0;

    /// <summary>Makes one attempt at a node. A refusal that the request does not allow is a violation.</summary>
    public static async ValueTask<ClientAnswer> ExecuteAsync(
        SimulatedNode node, KeyValueStore store, ClientCall call, int attempt) =>
        (await SendAsync(node.Cluster, store, call).ConfigureAwait(false)).With(attempt, node.Number);

    public override void Applied(
        SimulatedGroup group, in ApplyContext context, ReadOnlySpan<byte> command, ReadOnlySpan<byte> result) =>
        (group.IsCatalog ? null : _groups[group.Index].Reference)?.Apply(context, command, result);

    public override IEnumerable<(string Rule, Verdict Verdict)> Verdicts() => _groups.SelectMany((requests, group) =>
        requests.Verdicts(History.FromEvents(StateMachineHistory.EventsOf(
            [.. Records.Where(record => record.Plan.GroupOf(_groups.Length) == group)]))));

    protected override OperationRecord? Draw(SimulatedClient client)
    {
        // The checkers need every write in the history of the store, which begins at the gate.
        int group = client.Index % _groups.Length;
        if (!_groups[group].Reference.HasRevisions)
        {
            client.Begin(Cluster.Now + 100_000_000);
            return null;
        }

        PlannedCall? call = _script is not null ? _script.Next(client)
            : Records.Count >= Cluster.Config.OperationsMax ? null
            : new PlannedCall(
                client.NextNumber(), client.NextAt, client.Index, client.WantsSession, OperationKind.Own,
                ((int)Actions[client.Random.Below(Actions.Length)] * _groups.Length) + group,
                client.Random.LogBetween(1_000, 8_000), 0, []);
        return call is null ? null : Invoke(client, call, _groups[call.GroupOf(_groups.Length)].RequestOf(call));
    }

    protected override void PrepareFinal()
    {
        if (!_groups.All(requests => requests.Reference.HasRevisions))
        {
            return;
        }

        long ttl = Records.Select(record => record.Value).DefaultIfEmpty().Max();
        long expired = Cluster.Now + ((ttl + (long)ExpiryGrace.TotalMilliseconds + 5_000) * 1_000_000);
        RandomStream random = new(Cluster.Config.Seed, RandomPurpose.Operation);
        for (int group = 0; group < _groups.Length; group++)
        {
            _final.Enqueue((0, group, StoreRequests.Local("healed", StoreValues.Duration(ExpiryGrace), () => default)));
        }

        foreach ((int group, StoreRequests requests) in _groups.Index())
        {
            requests.DrawFinal(random).ForEach(request => _final.Enqueue((expired, group, request)));
        }
    }

    protected override OperationRecord? DrawFinal(SimulatedClient client)
    {
        if (!_final.TryPeek(out (long At, int Group, ClientRequest Request) next))
        {
            return null;
        }

        if (next.At > Cluster.Now)
        {
            client.Begin(next.At);
            return null;
        }

        PlannedCall call = new(-_final.Count, 0, 0, false, OperationKind.Own, next.Group, 0, 0, []);
        return Invoke(client, call, _final.Dequeue().Request);
    }

    protected override void Learned(SimulatedClient client, OperationRecord record, ClientAnswer answer)
    {
        (StoreOperation operation, StoreReply reply) = ((StoreOperation)record, answer.Reply!);
        operation.ResultValue = reply.Value;
        operation.Request = operation.Request with { Argument = reply.Covered ?? operation.Argument };
        reply.Accept?.Invoke();
    }

    private static async Task<ClientAnswer> SendAsync(SimulatedCluster cluster, KeyValueStore store, ClientCall call)
    {
        ClientRequest request = ((StoreOperation)call.Record).Request;
        try
        {
            StoreReply reply = await request.SendAsync(store, call.Request).ConfigureAwait(false);
            return new ClientAnswer { Call = call, Kind = reply.Kind, Reply = reply };
        }
        catch (WriteFailedException error)
        {
            return StoreCalls.Undone(cluster, call, error.Outcome, error.Reason);
        }
        catch (KeyValueStoreException error) when (error.Error is StoreError.SessionNotReady or StoreError.TooStale)
        {
            cluster.Probes.Reached(error.Error == StoreError.TooStale ? Probe.TooStale : Probe.SessionNotReady);
            return new ClientAnswer { Call = call, Kind = AnswerKind.NotDone };
        }
        catch (KeyValueStoreException error)
        {
            if (!request.Allows(error.Error))
            {
                cluster.Violate("store-refusal", $"{call.Record} failed with {error.Error}: {error.Message}");
            }

            return new ClientAnswer { Call = call, Kind = AnswerKind.Refused };
        }
    }

    private StoreOperation Invoke(SimulatedClient client, PlannedCall call, ClientRequest request) => new(request)
    {
        Process = client.Process,
        Plan = call,
        InvokedAt = Cluster.Now,
        InvocationIndex = NextIndex(),
    };
}
