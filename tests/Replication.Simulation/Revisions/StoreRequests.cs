using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Makes the requests of <see cref="StoreClients"/> to one group, and checks their history.</summary>
internal sealed class StoreRequests
{
    private const int MaxKeyPadding = 128;

    private readonly SimulatedCluster _cluster;
    private readonly SimulationConfig _config;
    private readonly StoreUser[] _users;
    private readonly StoreKeys _keys;
    private readonly ReadRequests _reads;
    private readonly LeaseRequests _leases;
    private readonly WriteRequests _writes;
    private readonly TentativeRequests _tentative;
    private readonly CollectionRequests _collections;

    public StoreRequests(SimulatedCluster cluster)
    {
        (_cluster, _config) = (cluster, cluster.Config);
        _users = [.. Enumerable.Range(0, cluster.Config.Clients).Select(id => new StoreUser(id))];
        _keys = new StoreKeys(
            _config.RegisterKeys,
            new SizeDraw(new RandomStream(_config.Seed, RandomPurpose.Sizes).Below).Length(MaxKeyPadding));
        Reference = new ReferenceStore(cluster);
        _reads = new ReadRequests(cluster, _keys, Reference);
        _leases = new LeaseRequests(cluster.Config);
        _writes = new WriteRequests(cluster, _keys, Reference, _leases);
        _tentative = new TentativeRequests(cluster, Reference);
        _collections = new CollectionRequests(cluster, Reference);
    }

    public ReferenceStore Reference { get; }

    public static ClientRequest Local(string name, HistoryValue argument, Func<HistoryValue> result) =>
        new(name, argument, (_, _) => Task.FromResult(new StoreReply(result())));

    public ClientRequest RequestOf(PlannedCall call)
    {
        RandomStream random = new(_config.Seed, RandomPurpose.Operation, call.Number);
        RandomStream sizes = new(_config.Seed, RandomPurpose.Sizes, call.Number);
        StoreUser user = _users[call.Client];
        TimeSpan ttl = TimeSpan.FromMilliseconds(call.Value);
        long lease = _leases.Draw(random);
        long revision = user.DrawPosition(random)?.Revision ?? 0;
        return (StoreAction)(call.Key / _config.Groups) switch
        {
            StoreAction.Put => _writes.Put(user, random, sizes),
            StoreAction.Transaction => _writes.Transaction(user, random, sizes, ttl),
            StoreAction.CollectionTransaction => _collections.Transact(sizes),
            StoreAction.Tentative => _tentative.Write(_writes.DrawPut(random), _keys.Draw(random)),
            StoreAction.Outcome when _tentative.Count > 0 =>
                _tentative.Outcome(_tentative.Count - (int)random.LogBetween(1, _tentative.Count)),
            StoreAction.Scan => _reads.Scan(user, random, sizes),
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

    /// <summary>Lists the requests that end a run, after every lease has expired.</summary>
    public List<ClientRequest> DrawFinal(RandomStream random) =>
    [
        .. _leases.Granted.Select(_leases.Get),
        .. Enumerable.Range(0, _tentative.Count).Select(write => _tentative.Outcome(write, isSettled: true)),
        .. _users.Select(user => _reads.Watch(user, random)),
        _reads.Page(_users[0], new RangeQuery(StoreKeys.All), ReadConsistency.Linearizable),
        Local("feed", StoreValues.Query(Reference.FeedQuery), () => StoreValues.Result(Reference.Feed)),
    ];

    public IEnumerable<(string Rule, Verdict Verdict)> Verdicts(History history)
    {
        yield return ("tentative-outcome", _tentative.Check());
        yield return ("store-reads", StoreCheck.Reads(history));
        yield return ("store-watches", StoreCheck.Watches(history));
        yield return ("store-leases", StoreCheck.CheckLeases(history, DowntimeOracle.TrustsWallClocks(_cluster)));
        if (_config.IsPlaced)
        {
            yield return ("linearizability", StoreCheck.AsLinearizable(history, ReadLevel.Linearizable));
        }
    }
}
