using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Clocks;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Draws reads at every level, paged scans and watches. Each page or batch goes to a random node.</summary>
internal sealed class ReadRequests(SimulatedCluster cluster, StoreKeys keys, ReferenceStore reference)
{
    private readonly Dictionary<int, DispatchedWatches> _dispatchedByNode = [];
    private long _watches;

    public ClientRequest Get(StoreUser user, RandomStream random)
    {
        byte[] key = keys.Draw(random);
        ReadConsistency level = DrawLevels(user, random);
        return new("read", StoreValues.Read(KeyRange.Key(key), level), SendAsync)
        {
            Key = user.Id,
            Allows = error => Allows(level, error),
        };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            long invokedAt = cluster.Now;
            KeyValueReadResult read = await store.GetAsync(key, level).ConfigureAwait(false);
            Note(level, read.Level);
            CheckExpiry(invokedAt, read.Level, read.Revision);

            // A replica that has not applied the gate yet reports no position to check.
            return read.Revision == 0 && read.Level >= ReadLevel.ConsistentPrefix
                ? new() { Kind = AnswerKind.NotDone }
                : new(StoreValues.Result(key, read), () => user.Observe(read.Position));
        }
    }

    public ClientRequest Scan(StoreUser user, RandomStream random, RandomStream sizes)
    {
        int limit = new SizeDraw(sizes.Below).Count(cluster.Config.RegisterKeys);
        (RangeQuery query, ReadConsistency level) = user.NextPage ?? (
            new RangeQuery(keys.DrawRange(random)) { Limit = limit, Reverse = random.Chance(0.5) },
            DrawLevels(user, random));
        user.NextPage = null;
        return Page(user, query, level);
    }

    public ClientRequest Page(StoreUser user, RangeQuery query, ReadConsistency level) =>
        new("read", StoreValues.Read(query.Range, level), (store, _) => PageAsync(store, user, query, level))
        {
            Key = user.Id,
            Allows = error => Allows(level, error),
        };

    public ClientRequest Watch(StoreUser user, RandomStream random)
    {
        (long id, ChangeQuery query, int node) = user.Watch ?? (++_watches, DrawWatch(user, random), 0);
        return new("watch", StoreValues.Query(query), SendAsync) { Key = id, Allows = EndIfCompacted };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            ChangeBatch batch = await store.ReadChangesAsync(query).ConfigureAwait(false);
            DispatchedAt(store, random).Run(query);
            if (node != 0 && node != batch.Node.Value && batch.Changes.Count > 0)
            {
                cluster.Probes.Reached(Probe.WatchResumedElsewhere);
            }

            return new(
                StoreValues.Result(batch),
                () => user.Watch = (id, query.ContinueAfter(batch.Position), batch.Node.Value));
        }

        bool EndIfCompacted(StoreError error)
        {
            user.Watch = null;
            cluster.Probes.Reached(Probe.WatchCompacted);
            return error == StoreError.Compacted && reference.HasCompacted(query);
        }
    }

    private async Task<StoreReply> PageAsync(
        KeyValueStore store, StoreUser user, RangeQuery query, ReadConsistency level)
    {
        long invokedAt = cluster.Now;
        KeyValuePage page = await store.ReadRangeAsync(query, level).ConfigureAwait(false);
        Note(level, page.Level);
        CheckExpiry(invokedAt, page.Level, page.Revision);
        if (page.Revision == 0 && page.Level >= ReadLevel.ConsistentPrefix)
        {
            return new() { Kind = AnswerKind.NotDone };
        }

        if (page.Items.Count > query.Limit || page.Items.Zip(page.Items.Skip(1)).Any(
            pair => (pair.First.Key.Span.SequenceCompareTo(pair.Second.Key.Span) > 0) != query.Reverse))
        {
            cluster.Violate("store-reads", $"a page at revision {page.Revision} is too long or out of order");
        }

        KeyRange covered = page.HasMore ? query.Range.Through(page.Items[^1].Key, query.Reverse) : query.Range;
        return new(StoreValues.Result(page), Accept) { Covered = StoreValues.Read(covered, level) };

        void Accept()
        {
            user.Observe(page.Position);
            if (page.HasMore)
            {
                cluster.Probes.Reached(Probe.ScanPaged);
                user.NextPage = (
                    query.ContinueAfter(page.Items[^1].Key),
                    ReadConsistency.Snapshot(page.Revision, page.Position.HistoryId));
            }
        }
    }

    // A node has a new store after a restart.
    private DispatchedWatches DispatchedAt(KeyValueStore store, RandomStream random) =>
        _dispatchedByNode.GetValueOrDefault(store.Replica.Node.Value) is { } known && known.Store == store
            ? known
            : _dispatchedByNode[store.Replica.Node.Value] = new(cluster, reference, store, random);

    private ChangeQuery DrawWatch(StoreUser user, RandomStream random)
    {
        ChangeQuery query = new(keys.DrawRange(random))
        {
            IncludePrevious = random.Chance(0.5),
            MaxBytes = (int)random.LogBetween(64, 256 << 10),
        };
        return random.Chance(0.8) && user.DrawPosition(random) is { } start ? query.ContinueAfter(start) : query;
    }

    private ReadConsistency DrawLevels(StoreUser user, RandomStream random) => random.Chance(0.3)
        ? DrawLevel(user, random).WithFallback(DrawLevel(user, random), DrawLevel(user, random))
        : DrawLevel(user, random);

    private ReadConsistency DrawLevel(StoreUser user, RandomStream random)
    {
        TimeSpan bound = TimeSpan.FromMilliseconds(random.LogBetween(20, 5_000));
        long now = NodeClock.UtcOriginMilliseconds + (cluster.Now / 1_000_000);
        return (random.Below(15), user.DrawPosition(random)) switch
        {
            (0, _) => ReadConsistency.Linearizable,
            (1, _) => ReadConsistency.LeaseLinearizable,
            (2, _) => ReadConsistency.ConsistentPrefix,
            (3, _) => ReadConsistency.Eventual,
            (4 or 5 or 6, _) => ReadConsistency.BoundedStaleness(bound),
            (7, _) => ReadConsistency.SnapshotNewest(bound),
            (8, _) => ReadConsistency.Snapshot(HybridTimestamp.FromUnixMilliseconds(now + random.Between(-500, 200))),
            (9, { } seen) => ReadConsistency.Snapshot(seen.Timestamp),
            (10 or 11, { } seen) => ReadConsistency.Snapshot(seen.Revision, seen.HistoryId),
            _ => ReadConsistency.Session(user.Token),
        };
    }

    private bool Allows(ReadConsistency levels, StoreError error) => levels.Chain().Any(level => error switch
    {
        // The newest snapshot may need an entry, which a leader refuses while its clock is far behind the log.
        StoreError.FutureTimestamp => level.Timestamp != default
            || (level.Level == ReadLevel.Snapshot && level.MaxStaleness > TimeSpan.Zero
                && cluster.Nodes.Any(node => node.Clock.HasJumped)),
        StoreError.Compacted => reference.HasCompacted(level),
        _ => false,
    });

    private void CheckExpiry(long invokedAt, ReadLevel served, long revision)
    {
        if (served == ReadLevel.Linearizable)
        {
            reference.Downtime.Served(
                invokedAt,
                keys.In(StoreKeys.All).Select(key => reference.ItemAt(key, revision)).OfType<KeyValueItem>());
        }
    }

    private void Note(ReadConsistency asked, ReadLevel served)
    {
        if (served != asked.Level && served != ReadLevel.Linearizable)
        {
            cluster.Probes.Reached(Probe.FallbackServed);
        }
        else if (served == ReadLevel.Snapshot && asked.Timestamp != default)
        {
            cluster.Probes.Reached(Probe.SnapshotByTimestamp);
        }
    }
}
