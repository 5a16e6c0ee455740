using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Creating;

/// <summary>Writes a store's changes since its previous backup, or its state without any changes, from a snapshot that
/// compaction cannot touch.</summary>
internal static class StoreExport
{
    private static readonly ChangeQuery Page = new(KeyRange.All) { MaxBytes = 64 << 10 };

    /// <summary>Writes the state without the history that was compacted, which the store may hold for longer.</summary>
    /// <returns>The origin of that copy.</returns>
    public static CopyOrigin WriteState(Stream destination, EngineSnapshot state, CopyOrigin origin)
    {
        var head = (StoreHead)state.Metadata!;
        StoreHead trimmed = head with { Start = FindCompactedEnd(state, head) };
        trimmed.Tail = trimmed.CopyRetainedTail();
        byte[] first = SystemRows.KeyOf(SystemTable.History, trimmed.FirstChunk);
        KeyValueStateForm.Write(destination, KeyValueStateKind.Store, state, RowsOf, trimmed);
        return origin with { OldestTimestamp = trimmed.Start.Timestamp.Value };

        IEnumerable<Row> RowsOf(KeySpace space) => space != KeySpace.System
            ? state.Rows(space, default, default)
            : state.Rows(space, first, default)
                .Select(row => row.Key.Span.SequenceEqual(first) ? WithZeros(state, row, trimmed.DiscardedBytes) : row);
    }

    /// <summary>Writes the state that the store would have after discarding all its history.</summary>
    /// <returns>The origin of that copy.</returns>
    public static CopyOrigin WriteWithoutHistory(Stream destination, EngineSnapshot state, CopyOrigin origin)
    {
        var head = (StoreHead)state.Metadata!;

        // The keys have not changed since the last record, so the copy is right for any time from then on.
        HistoryMark last = new HistoryReader(state, head, new HistoryCache(maxIndexBytes: 0)).FindLast(_ => true);
        StoreHead bare = head with
        {
            Start = last with { Revision = head.Revision },
            OldestRevision = head.Revision,
            Tail = new byte[head.TailBytes],
        };
        byte[] afterHistory = [(byte)SystemTable.History + 1];
        KeyValueStateForm.Write(
            destination, KeyValueStateKind.Store, state,
            space => state.Rows(space, space == KeySpace.System ? afterHistory : [], default), bare);
        return origin with
        {
            OldestRevision = bare.OldestRevision,
            OldestTimestamp = bare.Start.Timestamp.Value,
            Omitted = new(origin.OldestRevision, origin.OldestTimestamp),
        };
    }

    public static void WriteChanges(Stream destination, EngineSnapshot? state, ExportRequest request)
    {
        long after = request.AfterRevision;
        if (state?.Metadata is not StoreHead head || head.HistoryId != request.HistoryId || head.Revision < after)
        {
            throw new BackupException(
                BackupError.FullBackupRequired,
                $"Store '{request.Group}' does not continue the previous backup, which ends at revision {after}. It "
                + "is another store, a lagging standby, or in a new epoch. Check the location, or take a full backup.");
        }

        if (after + 1 < head.OldestChange)
        {
            throw new BackupException(
                BackupError.FullBackupRequired,
                $"The previous backup of store '{request.Group}' ends at revision {after}, but its history now starts "
                + $"at {head.OldestChange}. The hold expired, exceeded MaxHeldHistoryBytes or was compacted away, "
                + "or one revision was too large to keep. Take a full backup.");
        }

        destination.Write(head.IsEtcd ? ChangeFrames.EtcdMark : ChangeFrames.Format2Mark);
        ChangeFrames.WriteTime(destination, head.Anchor?.BackupTime);
        if (ShippedIndexes.Encode(head.Indexes, head.Revision) is { } indexes)
        {
            destination.Write(ChangeFrames.IndexesMark);
            ChangeFrames.WriteBytes(destination, indexes);
        }

        HistoryReader history = new(state, head, new HistoryCache(maxIndexBytes: 0));
        for (HistoryMark at = history.FindLast(mark => mark.Revision <= after); at.Offset < head.EndOffset;)
        {
            if (history.ReadChanges(ref at, Page) is [_, ..] changes)
            {
                ChangeFrames.Write(destination, changes.ConvertAll(Ship));
            }
        }

        ChangeFrames.Write(destination, []);
        LeaseFrames.Write(destination, LeaseBalance.ReadAll(state).Where(lease => lease.Term < 0));
    }

    // The record of the oldest revision goes too if it has values that this revision replaced.
    private static HistoryMark FindCompactedEnd(EngineSnapshot state, StoreHead head)
    {
        HistoryReader history = new(state, head, new HistoryCache(maxIndexBytes: 0));
        HistoryMark before = history.FindLast(mark => mark.Revision < head.OldestRevision);
        HistoryMark oldest = history.FindLast(mark => mark.Revision <= head.OldestRevision);
        List<PastKey> changes = [];
        if (oldest.Offset > before.Offset)
        {
            history.ReadKeys(before.Offset, changes);
        }

        return changes.Exists(change => change.Length > 0)
            ? oldest
            : before with { Revision = Math.Max(before.Revision, head.OldestRevision - 1) };
    }

    private static Row WithZeros(EngineSnapshot state, Row chunk, int count)
    {
        Span<byte> fields = Row.WriteFields(
            stackalloc byte[Row.MaxFieldBytes], chunk.ValueBytes, chunk.Index, chunk.Timestamp, chunk.Revisions);
        byte[] payload = [.. fields, .. state.RecordOf(chunk).Value.Span];
        Array.Clear(payload, fields.Length, count);
        return new(chunk.Space, chunk.Key, payload, isBorrowed: false);
    }

    private static ShippedChange Ship(KeyValueChange change) =>
        new(change.Item.ModRevision, change.Timestamp, change.Item.Key, change.Item.Value, change.IsDelete)
        {
            Lease = change.Item.LeaseId,
            LeaseTerm = change.Item.LeaseTerm,
        };
}
