using System.Text;
using Replication.Kv.EtcdMode;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.History;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>Uses both ends of a link as etcd's clients would, knowing revisions but no history ids.</summary>
internal sealed class EtcdClients(GeoWorld world)
{
    private const int Keys = 8;
    private const int Leases = 4;

    private static readonly string Prefix = $"{PrefixOracle.Prefix}e";
    private static readonly EtcdKeys All = new(KeyRange.Prefix(Prefix).From, KeyRange.Prefix(Prefix).To);

    private readonly HashSet<long> _written = [];
    private readonly Dictionary<long, string> _states = [];
    private readonly List<(long Revision, IReadOnlyList<KeyValueItem> Items)> _caches = [];
    private long _values;
    private long? _firstRevision;

    /// <summary>Starts random operations until a moment. None waits for another.</summary>
    public void RunUntil(long end)
    {
        // The standby must stay empty until it has the link.
        Site site = world.West.State.Version > 0 ? world.Ends[world.Random.Below(2)] : world.East;
        if (site.Pick(leaderChance: 0.3) is { Head: not null } node)
        {
            _ = world.RunAsync(node.Process, () => OperateAsync(node.Store));
        }

        if (world.Timeline.Now < end)
        {
            world.After(1 + world.Random.Exponential(25), () => RunUntil(end));
        }
    }

    /// <summary>Withholds a valid verdict from a run in which these clients got nothing done.</summary>
    public Verdict Qualify(Verdict verdict) =>
        verdict.Validity == Validity.Valid && (_written.Count == 0 || _caches.Count == 0)
            ? Verdict.Unknown($"The etcd clients have only {_written.Count} writes and {_caches.Count} lists.")
            : verdict;

    private static bool Serves(KeyValueStore store) => EtcdServing.MayServe(store.Replica, store.Replica.Head!);

    private static byte[] KeyOf(int number) => Encoding.ASCII.GetBytes($"{Prefix}{number % Keys}");

    private Task OperateAsync(KeyValueStore store)
    {
        EtcdRequests etcd = store.Etcd;
        if (!Serves(store))
        {
            return store.Replica.IsPrimary ? etcd.EnableAsync(default).AsTask() : Task.CompletedTask;
        }

        long lease = 1 + world.Random.Below(Leases);
        return world.Random.Below(40) switch
        {
            0 => etcd.CompactAsync(store.Replica.Head!.Revision - world.Random.Below(80), default).AsTask(),
            1 => etcd.RevokeAsync(lease, default).AsTask(),
            2 => etcd.KeepAliveAsync(lease, default).AsTask(),
            < 6 => etcd.GrantAsync(lease, world.Random.Between(1_000, 4_000), null, default).AsTask(),
            < 14 => ListAsync(store),
            < 24 when _caches.Count > 0 => ResumeAsync(store),
            _ => WriteAsync(etcd, world.Random.Chance(0.25) ? lease : 0),
        };
    }

    // Every branch has a put, so each accepted request takes a revision.
    private async Task WriteAsync(EtcdRequests etcd, long lease)
    {
        int key = world.Random.Below(Keys);
        EtcdPut put = new(KeyOf(key), Encoding.ASCII.GetBytes($"{++_values}")) { Lease = lease };
        EtcdCondition exists = new(new(KeyOf(key + 1)), TxnTarget.ModRevision, TxnComparison.Greater, 0);
        EtcdDelete delete = new(key % 2 == 0 ? exists.Keys with { End = All.End } : exists.Keys);
        EtcdTransaction nested = new([exists with { Keys = All }], [delete, put], [put]);
        EtcdOperation write = world.Random.Chance(0.4)
            ? put
            : new EtcdTransaction([exists], [nested, new EtcdRange(All)], [put, new EtcdRange(All)]);
        EtcdResult result = await etcd.ExecuteAsync(write, default).ConfigureAwait(false);
        if (result.Refusal == EtcdRefusal.None && !_written.Add(result.Revision))
        {
            world.East.Cluster.Violate("etcd-revision-reused", $"two writes have revision {result.Revision}");
        }

        if (result.Results is [_, var state])
        {
            Observe("etcd-revision-reused", result.Revision, state.Items);
            world.East.Cluster.Probes.Reached(Probe.EtcdTransactionCommitted);
        }
    }

    private async Task ListAsync(KeyValueStore store)
    {
        EtcdRange range = new(All) { IsSerializable = world.Random.Chance(0.3) };
        EtcdResult list = await store.Etcd.ExecuteAsync(range, default).ConfigureAwait(false);
        if (Serves(store))
        {
            Observe("etcd-revision-reused", list.Revision, list.Items);
            _caches.Add((list.Revision, list.Items));
        }
    }

    // A watch from any earlier list must fail, or lead to the state that the store has.
    private async Task ResumeAsync(KeyValueStore store)
    {
        (long revision, IReadOnlyList<KeyValueItem> items) =
            _caches[^(1 + world.Random.Below(Math.Min(_caches.Count, 20)))];
        ChangeBatch batch = await store.ReadChangesAsync(new(All.Range) { FromRevision = revision + 1 })
            .ConfigureAwait(false);
        List<KeyValueItem> cache = [.. items];
        foreach (KeyValueChange change in batch.Changes)
        {
            cache.RemoveAll(item => item.Key.Span.SequenceEqual(change.Item.Key.Span));
            if (!change.IsDelete)
            {
                cache.Add(change.Item);
            }
        }

        long end = batch.Position.Revision;
        EtcdResult list =
            await store.Etcd.ExecuteAsync(new EtcdRange(All) { Revision = end }, default).ConfigureAwait(false);
        if (list.Refusal == EtcdRefusal.None && Serves(store))
        {
            Observe("etcd-revision-reused", end, list.Items);
            Observe("etcd-stale-cache", end, cache);
            world.East.Cluster.Probes.Reached(Probe.EtcdWatchResumed);
        }
    }

    private void Observe(string rule, long revision, IEnumerable<KeyValueItem> items)
    {
        string state = string.Join(' ', items
            .Select(item => $"{item.KeyAsString()}={item.ValueAsString()}@{item.ModRevision}/{item.LeaseId}")
            .Order(StringComparer.Ordinal));
        if (!_states.TryAdd(revision, state) && _states[revision] != state)
        {
            world.East.Cluster.Violate(rule, $"revision {revision} is both [{_states[revision]}] and [{state}]");
        }

        _firstRevision ??= revision;
        if (revision - _firstRevision <= RevisionGaps.Step / 2)
        {
            return;
        }

        world.East.Cluster.Probes.Reached(Probe.EtcdRevisionJumped);
        if (world.Mode == FailoverMode.None)
        {
            world.East.Cluster.Violate("etcd-switchover", $"the revision jumped to {revision} without a failover");
        }
    }
}
