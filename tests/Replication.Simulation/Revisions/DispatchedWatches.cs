using Replication.Kv.History;
using Replication.Kv.Watching;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Revisions;

/// <summary>A stream of watches on one replica's <see cref="WatchDispatcher"/>. It runs the dispatcher's passes and its
/// own rounds in a random order, and compares each batch and progress mark with the reference replica.</summary>
internal sealed class DispatchedWatches
{
    private const int MaxWatches = 8;

    private readonly SimulatedCluster _cluster;
    private readonly ReferenceStore _reference;
    private readonly RandomStream _random;
    private readonly List<StoreWatch> _open = [];
    private readonly List<StoreWatch> _listed = [];
    private bool _isWoken;
    private bool _isBehind;

    public DispatchedWatches(
        SimulatedCluster cluster, ReferenceStore reference, KeyValueStore store, RandomStream random)
    {
        (_cluster, _reference, _random, Store) = (cluster, reference, random, store);
        WatchDispatcher dispatcher = new(store.Replica, () => _isBehind = true)
        {
            StepBytes = (int)random.LogBetween(64, 8 << 10),
            MaxQueued = (int)random.LogBetween(4, 32),
        };
        Set = new(dispatcher, () => _isWoken = true);
    }

    public KeyValueStore Store { get; }

    private WatchSet Set { get; }

    /// <summary>Takes some steps, one of which may start a watch of the query's keys.</summary>
    public void Run(ChangeQuery query)
    {
        if (_open.Count < MaxWatches)
        {
            Open(query);
        }
        else if (_random.Chance(0.3))
        {
            Close(_open[_random.Below(_open.Count)]);
        }

        for (int steps = _random.Below(16); steps > 0 && _open.Count > 0; steps--)
        {
            switch (_random.Below(6))
            {
                case 0:
                    if (!Set.Dispatcher.TrySkipUnwatched())
                    {
                        Set.Dispatcher.Follow();
                    }

                    break;
                case 1:
                    _open[_random.Below(_open.Count)].IsPaused = _random.Chance(0.4);
                    break;
                case 2:
                    RunRound();
                    break;
                default:
                    _isBehind = _isBehind && Set.Dispatcher.CatchUp();
                    break;
            }
        }
    }

    private static bool AreEqual(KeyValueChange? left, KeyValueChange? right) =>
        (left!.Revision, left.IsDelete) == (right!.Revision, right.IsDelete)
        && left.Item.Key.Span.SequenceEqual(right.Item.Key.Span)
        && left.Item.Value.Span.SequenceEqual(right.Item.Value.Span);

    private void Open(ChangeQuery query)
    {
        StoreHead head = Store.Replica.Head!;
        long after = head.Revision + 1 - _random.LogBetween(1, head.Revision + 2 - head.OldestChange);
        query = query with { FromRevision = after + 1 };
        _open.Add(Set.Add(query, Set.Dispatcher.Feed.Find(after, head), state: query));
    }

    private void Close(StoreWatch watch)
    {
        _open.Remove(watch);
        watch.Dispose();
    }

    private void RunRound()
    {
        Set.BeginRound(_listed);
        if (_listed.Count > 0 && !_isWoken)
        {
            _cluster.Violate("store-watches", "a watch became ready, and its stream was not woken");
        }

        _isWoken = false;
        _listed.ForEach(Take);
        Set.FindLagging(_listed);
        foreach (StoreWatch watch in _open.Except(_listed))
        {
            Check(watch, [], Set.Position.Revision);
        }
    }

    private void Take(StoreWatch watch)
    {
        try
        {
            ChangeBatch batch = watch.Take().ToChangeBatch();
            Check(watch, batch.Changes, batch.Revision);
        }
        catch (Exception error) when (error is ReplicationException or IOException or ObjectDisposedException)
        {
            if (error is KeyValueStoreException { Error: StoreError.Compacted }
                && !_reference.HasCompacted((ChangeQuery)watch.State!))
            {
                _cluster.Violate("store-watches", "a dispatched watch failed although its history is retained");
            }

            Close(watch);
        }
    }

    // The state of a watch is the query for what it has yet to deliver.
    private void Check(StoreWatch watch, IReadOnlyList<KeyValueChange> changes, long through)
    {
        var query = (ChangeQuery)watch.State!;
        if (through + 1 < query.FromRevision || !changes.SequenceEqual(
            _reference.Changes(query, through), EqualityComparer<KeyValueChange>.Create(AreEqual)))
        {
            _cluster.Violate(
                "store-watches", $"a dispatched watch is wrong in revisions {query.FromRevision} to {through}");
        }

        watch.State = query with { FromRevision = through + 1 };
    }
}
