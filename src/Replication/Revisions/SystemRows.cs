using System.Buffers.Binary;
using Replication.Errors;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.History;

/// <summary>The tables in the engine's system key space. The numbers are part of the format.</summary>
internal enum SystemTable : byte
{
    /// <summary>By chunk number. The fields are the mark of the revision that filled the chunk.</summary>
    History = 1,

    /// <summary>By lease id.</summary>
    Leases = 2,

    /// <summary>By lease id and user key.</summary>
    LeasedKeys = 3,

    /// <summary>By log index.</summary>
    TentativeOutcomes = 4,

    /// <summary>By lease id and user key, for a staged snapshot. The first field is the lease's term.</summary>
    StagedLeases = 5,

    /// <summary>The parts of a link command, by number.</summary>
    Parts = 6,

    /// <summary>By report and row.</summary>
    Divergence = 7,

    /// <summary>By lease id. The first two fields are the owner.</summary>
    LeaseOwners = 11,

    /// <summary>By 0 and merged key. The fields are its sequence number and whether it is a tombstone.</summary>
    MergeStates = 16,

    /// <summary>By sequence number and merged key. The fields are two origins that already have the state.</summary>
    MergeChanges = 17,

    /// <summary>By sequence number and merged key. The field is the log time in Unix milliseconds.</summary>
    MergeTombstones = 18,

    /// <summary>The two sides of each conflict. The last of the consecutive merge tables.</summary>
    MergeConflicts = 19,

    /// <summary>By an index's slot, an item's values and its key without the prefix. The field is the values' length.
    /// </summary>
    IndexEntries = 24,

    /// <summary>By a unique index's slot and values. The field is the number of items that have them.</summary>
    IndexClaims = 25,

    /// <summary>By a unique index's slot and the values that several items have.</summary>
    IndexDuplicates = 26,
}

/// <summary>A row's key is its table, a big-endian number, and an optional suffix. Its fields take the place of the
/// <see cref="KeyRevisions"/>, so reading them does not read a large value.</summary>
internal static class SystemRows
{
    public const int PrefixBytes = 1 + sizeof(long);

    public static byte[] KeyOf(
        SystemTable table, long number, ReadOnlySpan<byte> suffix = default, ReadOnlySpan<byte> rest = default)
    {
        byte[] key = new byte[PrefixBytes + suffix.Length + rest.Length];
        key[0] = (byte)table;
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), number);
        suffix.CopyTo(key.AsSpan(PrefixBytes));
        rest.CopyTo(key.AsSpan(PrefixBytes + suffix.Length));
        return key;
    }

    public static long NumberOf(Row row) => BinaryPrimitives.ReadInt64BigEndian(row.Key.Span[1..]);

    public static HistoryMark MarkOf(Row? chunk)
    {
        Invariant.Check(chunk is not null, "the history has no gaps");
        (long revision, long timestamp, long offset, _) = chunk.Value.Revisions;
        return new HistoryMark(revision, new HybridTimestamp(timestamp), offset);
    }

    public static Row? Row(this IRevisionEngine engine, SystemTable table, long number) =>
        engine.Find(KeySpace.System, KeyOf(table, number));

    public static Row? Row(this EngineSnapshot state, SystemTable table, long number) =>
        state.Find(KeySpace.System, KeyOf(table, number));

    public static IEnumerable<Row> Rows(
        this EngineSnapshot state, SystemTable table, long from = 0, long before = long.MaxValue) =>
        state.Rows(KeySpace.System, KeyOf(table, from), KeyOf(table, before));

    public static void PutRow(
        this IRevisionEngine engine, byte[] key, in KeyRevisions fields, ReadOnlyMemory<byte> value = default) =>
        engine.Write(KeySpace.System, new KeyValueMutation(key, value, IsDelete: false), fields);

    public static void DeleteRow(this IRevisionEngine engine, ReadOnlyMemory<byte> key) =>
        engine.Write(KeySpace.System, new KeyValueMutation(key, default, IsDelete: true), default);
}
