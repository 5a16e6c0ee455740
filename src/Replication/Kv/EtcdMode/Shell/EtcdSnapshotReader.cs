using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.EtcdMode.Shell;

/// <summary>Runs one range or read-only transaction on an open snapshot. May read the disk.</summary>
internal sealed class EtcdSnapshotReader(
    LocalReplica replica, EngineSnapshot state, ReadGrant grant, RangeCounts counts, Func<ResultSize, bool>? tryHold,
    CancellationToken token)
    : EtcdEvaluator((StoreHead)state.Metadata!, MaxResultBytes)
{
    private const int MaxResultBytes = 1 << 30;
    private const int HoldStepBytes = 32 << 10;

    private (long Revision, StoreView View) _last;
    private ResultSize _held;

    public static KeyValueItem? ItemOf(ReadOnlyMemory<byte> key, in KeyValueReadResult read) => read.Found
        ? KeyValueItem.Of(
            key, read.Value, read.Version, new(read.CreateRevision, read.ModRevision, read.ChangeCount, read.LeaseId))
        : null;

    protected override KeyValueItem? Get(ReadOnlyMemory<byte> key, long revision, bool withValue) =>
        ItemOf(key, ViewAt(revision).Get(key));

    protected override IEnumerable<KeyValueItem> Scan(RangeQuery query, long revision) =>
        ViewAt(revision).Scan(query, token);

    protected override long Count(KeyRange range, long revision)
    {
        if (revision < Head.Revision || !Head.IsPrimary)
        {
            return Scan(new(range) { CountOnly = true }, revision).LongCount();
        }

        long count = 0;
        using Cursor cursor = state.OpenCursor(KeySpace.User, range.From, range.To);
        for (bool hasRow = cursor.Seek(default); hasRow; hasRow = cursor.MoveNext())
        {
            token.ThrowIfCancellationRequested();
            count++;
        }

        return count;
    }

    protected override long CountRest(KeyRange range, long passed, KeyRange rest, long revision) =>
        counts.CountRest((Head.HistoryId, revision), range, passed, rest, part => Count(part, revision));

    protected override bool TryReserve(long bytes)
    {
        // The total grows by one key at a time.
        _held = bytes > _held.Bytes ? new(bytes, _held.Items + 1) : _held;
        return tryHold?.Invoke(_held) ?? true;
    }

    protected override EtcdResult ReadInKeyOrder(EtcdRange range, int limit, long at)
    {
        if (range.Layout is null || range.HasFilter)
        {
            return base.ReadInKeyOrder(range, limit, at);
        }

        (KeyRange keys, bool reverse) = (range.Keys.Range, range.Order == EtcdSortOrder.Descending);
        EncodedItems items = new(range.Layout);
        using ItemCursor cursor =
            ViewAt(at).OpenCursor(new(keys) { Limit = limit, Reverse = reverse, KeysOnly = range.KeysOnly }, token);
        bool hasMore = cursor.MoveNext();
        while (hasMore && items.Count < limit)
        {
            cursor.AddTo(items);
            hasMore = cursor.MoveNext();
            if (!hasMore || items.Count == limit || items.PageBytes >= _held.Bytes + HoldStepBytes)
            {
                _held = new(items.PageBytes, items.Count);
                if (_held.Bytes > MaxResultBytes || tryHold?.Invoke(_held) == false)
                {
                    return Refuse(_held.Bytes > MaxResultBytes ? EtcdRefusal.TooLarge : EtcdRefusal.Busy);
                }
            }
        }

        long rest = hasMore ? CountRest(keys, items.Count, keys.After(items.LastKey, reverse), at) : 0;
        return new() { Revision = Revision, Encoded = items, Count = items.Count + rest, HasMore = hasMore };
    }

    private StoreView ViewAt(long revision)
    {
        if (_last.Revision != revision)
        {
            _last = (revision, new(replica, state, grant with { Revision = revision < Head.Revision ? revision : 0 }));
        }

        return _last.View;
    }
}
