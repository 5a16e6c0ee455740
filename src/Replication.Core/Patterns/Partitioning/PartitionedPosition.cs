using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using System.Text.Json.Serialization;
using MessagePack;
using Replication.Codecs;
using Replication.Primitives;

namespace Replication;

/// <summary>How far a watch, a session or a log reader has come in each partition. Immutable.</summary>
/// <remarks>It is not a snapshot of the whole, and positions have no order. Save it with <see cref="ToString"/>.
/// </remarks>
[JsonConverter(typeof(PartitionedPositionJsonConverter))]
public sealed class PartitionedPosition : IEquatable<PartitionedPosition>
{
    // The text is base64url of a MessagePack array and its CRC-32. The array has the version, the kind, a hash of the
    // name and the count, and then the index, history, revision and timestamp of each partition that has a position.
    private const int Version = 1;
    private const int EntryNumbers = 4;
    private const int MaxLength = 48 * PartitionName.MaxCount;

    private readonly (bool IsLog, long NameId) _owner;

    // Each change or record has its own position, so an update must not copy all entries.
    private readonly ImmutableList<LogCursor> _entries;

    private PartitionedPosition((bool, long) owner, ImmutableList<LogCursor> entries) =>
        (_owner, _entries) = (owner, entries);

    /// <summary>Reads the text of a position.</summary>
    /// <exception cref="FormatException">The text is malformed or incomplete.</exception>
    public static PartitionedPosition Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out PartitionedPosition? position) ? position : throw new FormatException(
            $"The text ({text.Length} characters) is not a position in a partitioned store or log. Pass one that it "
            + "returned, unchanged.");
    }

    /// <summary>Reads the text of a position. Returns false if it is malformed.</summary>
    public static bool TryParse(string? text, [NotNullWhen(true)] out PartitionedPosition? position)
    {
        text = text?.Trim();
        PartitionedPosition? decoded = text is { Length: <= MaxLength } ? Decode(text) : null;

        // Encoding it again checks the CRC, the order of the entries and the end of the text.
        position = decoded?.ToString() == text ? decoded : null;
        return position is not null;
    }

    /// <summary>Gets the later position of the two in each partition, to join sessions.</summary>
    /// <exception cref="ArgumentException">They belong to different stores.</exception>
    public PartitionedPosition Merge(PartitionedPosition other)
    {
        ArgumentNullException.ThrowIfNull(other);
        return _owner == other._owner && _entries.Count == other._entries.Count
            ? new(_owner, [.. _entries.Zip(other._entries, Later)])
            : throw new ArgumentException(
                "The positions belong to different stores or logs. Keep one for each.", nameof(other));
    }

    /// <inheritdoc/>
    public bool Equals(PartitionedPosition? other) =>
        other is not null && _owner == other._owner && _entries.SequenceEqual(other._entries);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as PartitionedPosition);

    /// <inheritdoc/>
    public override int GetHashCode() => _entries.Aggregate(_owner.GetHashCode(), HashCode.Combine);

    /// <summary>Gets URL-safe text, of about 30 characters for each partition that has a position.</summary>
    public override string ToString()
    {
        List<long> numbers = [Version, _owner.IsLog ? 1 : 0, _owner.NameId, _entries.Count];
        foreach ((int index, LogCursor entry) in _entries.Index().Where(each => each.Item != default))
        {
            numbers.AddRange([index, entry.HistoryId, entry.Position, entry.Timestamp.Value]);
        }

        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        NumberList.Write(ref writer, numbers.ToArray());
        writer.Flush();
        uint checksum = Crc32.HashToUInt32(buffer.WrittenSpan);
        BinaryPrimitives.WriteUInt32LittleEndian(buffer.GetSpan(sizeof(uint)), checksum);
        buffer.Advance(sizeof(uint));
        return Base64Url.EncodeToString(buffer.WrittenSpan);
    }

    internal static PartitionedPosition OfStore(string name, int count) =>
        new((false, GroupId.FromName(name).Value), [.. new LogCursor[count]]);

    internal static PartitionedPosition OfLog(string name, LogCursor[] cursors) =>
        new((true, GroupId.FromName(name).Value), [.. cursors]);

    internal LogCursor CursorOf(int partition) => _entries[partition];

    /// <summary>Gets a partition's position, without a store id. The history id is 0 if there is none.</summary>
    internal StorePosition PositionOf(int partition)
    {
        LogCursor entry = _entries[partition];
        return new(0, entry.HistoryId, entry.Position, entry.Timestamp);
    }

    internal PartitionedPosition With(int partition, LogCursor cursor) =>
        new(_owner, _entries.SetItem(partition, cursor));

    internal PartitionedPosition With(int partition, StorePosition position) =>
        With(partition, new LogCursor(position.HistoryId, position.Revision, position.Timestamp));

    internal void RequireOwner(string name, int count, bool isLog)
    {
        if (_owner != (isLog, GroupId.FromName(name).Value) || _entries.Count != count)
        {
            throw Foreign(name);
        }
    }

    internal static KeyValueStoreException Foreign(string name) => new(
        StoreError.TokenForeign,
        $"The position belongs to another store or log than '{name}', or to a deleted one of that name. Start again "
        + "without it.");

    private static LogCursor Later(LogCursor left, LogCursor right)
    {
        return Rank(left).CompareTo(Rank(right)) >= 0 ? left : right;

        static (int, long, long, long) Rank(LogCursor entry) =>
            (Kv.History.HistoryIds.EpochOf(entry.HistoryId), entry.HistoryId, entry.Position, entry.Timestamp.Value);
    }

    private static PartitionedPosition? Decode(string text)
    {
        long[] numbers;
        try
        {
            StrictReader reader = new(Base64Url.DecodeFromChars(text));
            numbers = NumberList.Read(ref reader);
        }
        catch (Exception error) when (error is FormatException or MessagePackSerializationException)
        {
            return null;
        }

        if (numbers is not [Version, long kind, long nameId, > 0 and <= PartitionName.MaxCount, .. var rest])
        {
            return null;
        }

        var entries = new LogCursor[numbers[3]];
        foreach (long[] entry in rest.Chunk(EntryNumbers))
        {
            if (entry is not [>= 0, >= 0, >= 0 and < long.MaxValue, >= 0] || entry[0] >= entries.Length)
            {
                return null;
            }

            entries[entry[0]] = new(entry[1], entry[2], new(entry[3]));
        }

        return new((kind == 1, nameId), [.. entries]);
    }
}
