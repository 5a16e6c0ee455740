using Replication.Kv;
using Replication.Testing.Checkers;
using Replication.Testing.Checkers.Stores;
using Replication.Testing.Histories;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation.Revisions;

/// <summary>Clients that use everything a revisioned store offers.</summary>
/// <remarks>In a plan, a call's key is its <see cref="StoreAction"/> and its value is a time to live in milliseconds.
/// The other arguments follow from its number.</remarks>
internal sealed class StoreClients : ClientWorkload
{
    // Covers a tick of the lease clock, and the margin for a clock that runs slow by a quarter.
    private static readonly TimeSpan ExpiryGrace = TimeSpan.FromSeconds(15);

    private static readonly (StoreAction Action, int Weight)[] Weights =
    [
        (StoreAction.Put, 24), (StoreAction.Transaction, 32), (StoreAction.Tentative, 10), (StoreAction.Outcome, 10),
        (StoreAction.Get, 40), (StoreAction.Scan, 50), (StoreAction.Watch, 24), (StoreAction.Compact, 1),
        (StoreAction.Hold, 1), (StoreAction.Grant, 4), (StoreAction.KeepAlive, 10), (StoreAction.Revoke, 1),
        (StoreAction.GetLease, 6),
    ];

    private static readonly StoreAction[] Actions =
        [.. Weights.SelectMany(each => Enumerable.Repeat(each.Action, each.Weight))];

    private readonly CallScript? _script;
    private readonly StoreUser[] _users;
    private readonly StoreKeys _keys;
    private readonly ReadRequests _reads;
    private readonly LeaseRequests _leases;
    private readonly WriteRequests _writes;
    private readonly TentativeRequests _tentative;
    private readonly Queue<(long At, StoreRequest Request)> _final = new();

    public StoreClients(SimulatedCluster cluster, CallScript? script)
        : base(cluster, script)
    {
        _script = script;
        _users = [.. Enumerable.Range(0, cluster.Config.Clients).Select(id => new StoreUser(id))];
        _keys = new StoreKeys(cluster.Config.RegisterKeys);
        Reference = new ReferenceStore(cluster);
        _reads = new ReadRequests(cluster, _keys, Reference);
        _leases = new LeaseRequests(cluster.Config);
        _writes = new WriteRequests(cluster, _keys, Reference, _leases);
        _tentative = new TentativeRequests(cluster, Reference);
    }

    public ReferenceStore Reference { get; }

    protected override bool HasDrawnFinal => _final.Count == 0;

    /// <summary>Makes one attempt at a node. A refusal that the request does not allow is a violation.</summary>
    public static async ValueTask<ClientAnswer> ExecuteAsync(
        SimulatedNode node, KeyValueStore store, ClientCall call, int attempt) =>
        (await SendAsync(node.Cluster, store, call).ConfigureAwait(false)).With(attempt, node.Number);

    public override IEnumerable<(string Rule, Verdict Verdict)> Verdicts()
    {
        History history = History.FromEvents(StateMachineHistory.EventsOf(Records));
        yield return ("tentative-outcome", _tentative.Check());
        yield return ("store-reads", StoreCheck.Reads(history));
        yield return ("store-watches", StoreCheck.Watches(history));
        yield return ("store-leases", StoreCheck.Leases(history));
    }

    protected override OperationRecord? Draw(SimulatedClient client)
    {
        // The checkers need every write in the history of the store, which begins at the gate.
        if (!Reference.HasRevisions)
        {
            client.Begin(Cluster.Now + 100_000_000);
            return null;
        }

        PlannedCall? call = _script is not null ? _script.Next(client)
            : Records.Count >= Cluster.Config.OperationsMax ? null
            : new PlannedCall(
                client.NextNumber(), client.NextAt, client.Index, client.WantsSession, OperationKind.Own,
                (int)Actions[client.Random.Below(Actions.Length)], client.Random.LogBetween(1_000, 8_000), 0, []);
        return call is null ? null : Invoke(client, call, RequestOf(call));
    }

    protected override void PrepareFinal()
    {
        if (!Reference.HasRevisions)
        {
            return;
        }

        long ttl = Records.Select(record => record.Value).DefaultIfEmpty().Max();
        long expired = Cluster.Now + ((ttl + (long)ExpiryGrace.TotalMilliseconds + 5_000) * 1_000_000);
        RandomStream random = new(Cluster.Config.Seed, RandomPurpose.Operation);
        _final.Enqueue((0, Local("healed", StoreValues.Duration(ExpiryGrace), () => default)));
        List<StoreRequest> requests =
        [
            .. _leases.Granted.Select(_leases.Get),
            .. Enumerable.Range(0, _tentative.Count).Select(write => _tentative.Outcome(write, isSettled: true)),
            .. _users.Select(user => _reads.Watch(user, random)),
            _reads.Page(_users[0], new RangeQuery(StoreKeys.All), ReadConsistency.Linearizable),
            Local("feed", StoreValues.Query(Reference.FeedQuery), () => StoreValues.Result(Reference.Feed)),
        ];
        requests.ForEach(request => _final.Enqueue((expired, request)));
    }

    protected override OperationRecord? DrawFinal(SimulatedClient client)
    {
        if (!_final.TryPeek(out (long At, StoreRequest Request) next))
        {
            return null;
        }

        if (next.At > Cluster.Now)
        {
            client.Begin(next.At);
            return null;
        }

        PlannedCall call = new(-_final.Count, 0, 0, false, OperationKind.Own, 0, 0, 0, []);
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
        StoreRequest request = ((StoreOperation)call.Record).Request;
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

    private static StoreRequest Local(string name, HistoryValue argument, Func<HistoryValue> result) =>
        new(name, argument, (_, _) => Task.FromResult(new StoreReply(result())));

    private StoreRequest RequestOf(PlannedCall call)
    {
        RandomStream random = new(Cluster.Config.Seed, RandomPurpose.Operation, call.Number);
        StoreUser user = _users[call.Client];
        TimeSpan ttl = TimeSpan.FromMilliseconds(call.Value);
        long lease = _leases.Draw(random);
        long revision = user.DrawPosition(random)?.Revision ?? 0;
        return (StoreAction)call.Key switch
        {
            StoreAction.Put => _writes.Put(user, random),
            StoreAction.Transaction => _writes.Transaction(user, random, ttl),
            StoreAction.Tentative => _tentative.Write(_writes.DrawPut(random), _keys.Draw(random)),
            StoreAction.Outcome when _tentative.Count > 0 =>
                _tentative.Outcome(_tentative.Count - (int)random.LogBetween(1, _tentative.Count)),
            StoreAction.Scan => _reads.Scan(user, random),
            StoreAction.Watch => _reads.Watch(user, random),
            StoreAction.Compact when revision > 0 => WriteRequests.Compact(revision),
            StoreAction.Hold when revision > 0 => WriteRequests.Hold(user, revision, ttl),
            StoreAction.Grant => _leases.Grant(ttl),
            StoreAction.KeepAlive when lease != 0 => _leases.KeepAlive(lease),
            StoreAction.Revoke when lease != 0 => _leases.Revoke(lease),
            StoreAction.GetLease when lease != 0 => _leases.Get(lease),
            _ => _reads.Get(user, random),
        };
    }

    private StoreOperation Invoke(SimulatedClient client, PlannedCall call, StoreRequest request) => new(request)
    {
        Process = client.Process,
        Plan = call,
        InvokedAt = Cluster.Now,
        InvocationIndex = NextIndex(),
    };
}
