using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.Kv.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>Reads a store for its links.</summary>
internal sealed class StoreLinkData(KeyValueStore store, LocalReplica replica, StoreWriter writer)
    : ILinkedData, ILinkedLeases
{
    private const int WindowKeys = 2048;

    public GroupKind Kind => GroupKind.KeyValueStore;

    public bool IsEmpty(EngineSnapshot state) =>
        DisposableKeys.AreAll(state, state.Metadata as StoreHead, row => state.RecordOf(row).Value);

    public (List<ShippedChange> Changes, long Revision, HybridTimestamp Timestamp)? ReadChanges(
        EngineSnapshot state, long after, byte[] prefix, int maxBytes)
    {
        if (Seek(state, after) is not var (history, at))
        {
            return null;
        }

        List<KeyValueChange> changes =
            history.ReadChanges(ref at, new(KeyRange.Prefix(prefix)) { MaxBytes = maxBytes });
        return (changes.ConvertAll(each => Ship(each.Item, each.Timestamp, each.IsDelete)), at.Revision, at.Timestamp);
    }

    public (List<ShippedChange> Page, byte[]? Next)? ReadSnapshot(
        EngineSnapshot state, long revision, byte[] prefix, byte[] start, int maxBytes)
    {
        if (Seek(state, revision) is not var (history, at))
        {
            return null;
        }

        KeyRange range = KeyRange.Prefix(prefix);
        RangeQuery query = new(range.Contains(start) ? range with { From = start } : range) { Limit = WindowKeys };
        List<ShippedChange> page = [];
        foreach (KeyValueItem item in new PastState(state, history, at).Scan(query, CancellationToken.None))
        {
            if (maxBytes <= 0)
            {
                return (page, item.Key.ToArray());
            }

            page.Add(Ship(WithLeaseTerm(state, item)));
            maxBytes -= page[^1].Bytes;
        }

        return (page, null);
    }

    public IEnumerable<ShippedChange> ReadDifferences(EngineSnapshot state, long after) => Enumerable.Concat(
        state.Rows(KeySpace.User, default, default).Where(key => key.Revisions.Mod > after)
            .Select(key => Ship(WithLeaseTerm(state, KeyValueItem.Of(state.RecordOf(key))), key.Timestamp)),
        state.Rows(KeySpace.Staging, default, default, withValues: false)
            .Where(key => key.Revisions.Create <= after && state.Find(KeySpace.User, key.Key.Span) is null)
            .Select(key => new ShippedChange { Key = key.Key, IsDelete = true }));

    public async ValueTask HoldAsync(long id, long? revision, CancellationToken cancellationToken)
    {
        try
        {
            if (revision is null || revision >= replica.Head!.OldestRevision)
            {
                TimeSpan duration =
                    TimeSpan.FromMilliseconds(revision is null ? 0 : RevisionMachine.MaxHoldMilliseconds);
                await store.HoldHistoryAsync(id, revision ?? 0, duration, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (ReplicationException error) when (error is KeyValueStoreException or WriteFailedException)
        {
            // Without the hold, the standby may have to copy a new snapshot.
        }
    }

    public LeasePage ReadLeases(EngineSnapshot state, long from, int maxBytes)
    {
        int count = Math.Max(1, maxBytes / LeaseBalance.MaxBytes);
        LeaseBalance[] page = [.. LeaseBalance.ReadAll(state, from, replica.Duties!.Machine.Timers).Take(count)];
        return new(from, page.Length < count ? long.MaxValue : page[^1].Id + 1, LeaseBalance.ToNumbers(page));
    }

    public async ValueTask AdoptLeasesAsync(long version, LeasePage page, CancellationToken cancellationToken)
    {
        long[] numbers = [version, page.From, page.Before, .. page.Balances!];
        var command = StoreCommand.Of(StoreCommandKind.AdoptLeases, numbers);
        await writer.ExecuteAsync(command, stamp: null, "the leases", cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask TickAsync(HybridTimestamp after, CancellationToken cancellationToken)
    {
        try
        {
            await writer.TickAsync(after, cancellationToken).ConfigureAwait(false);
        }
        catch (KeyValueStoreException)
        {
            // The standby sees that its timestamp was not reached.
        }
    }

    public ValueTask<ArbiterClaim?> ArbitrateAsync(
        long link, ArbiterClaim claim, CancellationToken cancellationToken) =>
        StoreArbiter.DecideAsync(store, link, claim, cancellationToken);

    public static ShippedChange Ship(
        in KeyValueItem item, HybridTimestamp timestamp = default, bool isDelete = false) =>
        new(item.ModRevision, timestamp, item.Key, item.Value, isDelete)
        {
            CreateRevision = item.CreateRevision,
            ChangeCount = item.ChangeCount,
            Lease = item.LeaseId,
            LeaseTerm = item.LeaseTerm,
        };

    // Only an item from history has the term. Any other is current, so its lease still exists.
    public static KeyValueItem WithLeaseTerm(EngineSnapshot state, in KeyValueItem item) =>
        item is { LeaseId: not 0, LeaseTerm: 0 }
            ? item with { LeaseTerm = LeaseRow.Of(state.Row(SystemTable.Leases, item.LeaseId)!.Value).Term }
            : item;

    private (HistoryReader, HistoryMark)? Seek(EngineSnapshot state, long revision)
    {
        var head = (StoreHead)state.Metadata!;
        HistoryReader history = new(state, head, replica.Cache);
        return revision < head.Start.Revision ? null : (history, history.FindLast(mark => mark.Revision <= revision));
    }
}
