using Replication.Geo.Merging;
using Replication.Groups.Prefetching;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Kv.Prefetching;

/// <summary>Makes the lookups of a store's writes on its published state, and discards what they find.</summary>
internal sealed class StoreRowSource(LsmEngine engine) : IRowSource
{
    private const int MaxValueBytes = 128 << 10;
    private const int MaxLeasedKeyBytes = 1 << 20;
    private const int LeasedKeyOverhead = 64;

    private readonly TableFolder _folder = engine.Store.Folder;

    public bool IsDiskSlow => _folder.Cache.Latency.IsSlow;

    public long DiskReads => _folder.ReadsForWrites;

    public long BytesPerRow =>
        _folder.Sizes.BlockBytes + Math.Clamp(engine.DataBytes / Math.Max(1, engine.Keys), 0, MaxValueBytes);

    public void List(ReadOnlyMemory<byte> payload, List<RowHint> rows) => CommandRows.List(payload, rows);

    public List<RowHint>? Fetch(in RowHint row)
    {
        // While a repair replays the log, the published state may still hold the spilled table that was damaged.
        if (_folder.Damage is not null || engine.Published.IsAbandoned)
        {
            return null;
        }

        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using EngineSnapshot state = engine.Published.Capture(ReadMode.ForWrite);
            FetchKey(state, row.Key.Span);
            FetchLease(state, row.Lease, row.Key.Span);
            return row.EndsLease ? KeysOf(state, row.Lease) : null;
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            // The table folder has recorded any damage, and a closed store needs no rows.
            return null;
        }
    }

    private static void FetchKey(EngineSnapshot state, ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
        {
            return;
        }

        if (state.Find(KeySpace.User, key) is { } row)
        {
            if (row is { HasAddress: true, ValueBytes: <= MaxValueBytes })
            {
                _ = state.RecordOf(row);
            }

            FetchLease(state, row.Revisions.Lease, key);
        }

        if (state.Metadata is StoreHead { Geo.Mesh: not null }
            && state.Find(KeySpace.System, MergeRows.StateKeyOf(key)) is { Revisions.Create: long sequence })
        {
            _ = state.Find(KeySpace.System, SystemRows.KeyOf(SystemTable.MergeChanges, sequence, key));
            _ = state.Find(KeySpace.System, SystemRows.KeyOf(SystemTable.MergeTombstones, sequence, key));
        }
    }

    private static void FetchLease(EngineSnapshot state, long lease, ReadOnlySpan<byte> key)
    {
        if (lease != 0 && state.Row(SystemTable.Leases, lease) is not null && !key.IsEmpty)
        {
            _ = state.Find(KeySpace.System, SystemRows.KeyOf(SystemTable.LeasedKeys, lease, key));
        }
    }

    private static List<RowHint>? KeysOf(EngineSnapshot state, long lease)
    {
        if (state.Row(SystemTable.Leases, lease) is null)
        {
            return null;
        }

        _ = state.Row(SystemTable.LeaseOwners, lease);
        List<RowHint> keys = [];
        int bytes = 0;
        foreach (Row row in state.Rows(SystemTable.LeasedKeys, lease, lease + 1))
        {
            keys.Add(new(row.Key[SystemRows.PrefixBytes..]));
            bytes += row.Key.Length + LeasedKeyOverhead;
            if (bytes >= MaxLeasedKeyBytes)
            {
                break;
            }
        }

        return keys;
    }
}
