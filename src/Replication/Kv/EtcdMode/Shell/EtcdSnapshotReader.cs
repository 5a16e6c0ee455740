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
    : EtcdEvaluator((StoreHead)state.Metadata!, maxResultBytes: 1 << 30)
{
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

    private StoreView ViewAt(long revision)
    {
        if (_last.Revision != revision)
        {
            _last = (revision, new(replica, state, grant with { Revision = revision < Head.Revision ? revision : 0 }));
        }

        return _last.View;
    }
}
