using System.Buffers.Binary;
using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Restoring;

/// <summary>Where the restore of a store ends.</summary>
/// <param name="Revision">The last revision that it keeps.</param>
/// <param name="Timestamp">A log time at which the store had that revision.</param>
internal readonly record struct StorePoint(long Revision, HybridTimestamp Timestamp)
{
    /// <summary>Finds the point without restoring the store. It blocks, and reads at most one copy.</summary>
    public static StorePoint Find(BackupLocation location, RestorePlan plan, RestoreOptions options)
    {
        StorePoint found = default;
        foreach (GroupCopy copy in plan.Copies)
        {
            if (!RestorePlan.IsAfterTarget(copy.State, options))
            {
                found = new(copy.State.Revision, copy.State.Position.Timestamp);
                continue;
            }

            using BlockingStream.Reader data = new(location, copy.Files);
            try
            {
                found = (copy.IsIncremental ? ReadChanges(data) : ReadHistory(data, copy))
                    .TakeWhile(point => point.Revision <= options.Revision || point.Timestamp <= options.Timestamp)
                    .LastOrDefault(found);
                break;
            }
            catch (Exception error) when (error is InvalidDataException or EndOfStreamException)
            {
                throw location.Damaged(copy.Files[0].Name, "starts a sequence of changes that is malformed");
            }
        }

        return found with { Revision = options.Revision ?? found.Revision };
    }

    private static IEnumerable<StorePoint> ReadChanges(BlockingStream.Reader frames)
    {
        _ = frames.TrySkip(ChangeFrames.EtcdMark) || frames.TrySkip(ChangeFrames.Format2Mark);
        ChangeFrames.ReadTime(frames);
        ChangeFrames.ReadIndexes(frames);
        while (ChangeFrames.Read(frames) is [_, ..] changes)
        {
            foreach (ShippedChange change in changes)
            {
                yield return new(change.Revision, change.Timestamp);
            }
        }
    }

    private static IEnumerable<StorePoint> ReadHistory(Stream data, GroupCopy copy)
    {
        KeyValueStateReader reader = new(data, copy.Files[0].Name, KeyValueStateKind.Store, RestorePlan.AnyEntry);
        StoreHead head = StoreHead.Decode(reader.Metadata);
        IEnumerable<(long Number, ReadOnlyMemory<byte> Bytes)> chunks = reader.Records()
            .Where(row => row.Space == KeySpace.System && (SystemTable)row.Key.Span[0] == SystemTable.History)
            .Select(row => (BinaryPrimitives.ReadInt64BigEndian(row.Key.Span[1..]), row.Value))
            .Append((head.TailChunk, head.Tail));
        yield return new(head.Start.Revision, head.Start.Timestamp);

        // The header of a revision can span chunks.
        byte[] header = new byte[ChangeRecord.RevisionHeaderBytes];
        (long next, int filled) = (head.Start.Offset, 0);
        foreach ((long number, ReadOnlyMemory<byte> bytes) in chunks)
        {
            long start = number * head.ChunkBytes;
            while (next < head.EndOffset && next + filled < start + bytes.Length)
            {
                int at = (int)(next + filled - start);
                int count = Math.Min(header.Length - filled, bytes.Length - at);
                bytes.Slice(at, count).CopyTo(header.AsMemory(filled));
                filled += count;
                if (filled == header.Length)
                {
                    HistoryMark mark = ChangeRecord.ReadMark(header);
                    (next, filled) = (mark.Offset, 0);
                    yield return new(mark.Revision, mark.Timestamp);
                }
            }
        }
    }
}
