using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Leases;

namespace Replication.Geo.State;

/// <summary>A change, a key of a snapshot or a log record, as links and divergence reports carry it.</summary>
internal readonly record struct ShippedChange(
    long Revision, HybridTimestamp Timestamp, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, bool IsDelete)
{
    private const int MaxListedBytes = 2 << 20;

    public long CreateRevision { get; init; }

    public long ChangeCount { get; init; }

    /// <summary>Gets how many bytes at the start of a log record's value are headers, which need format 4. A record
    /// has no key, and carries this in place of the change count.</summary>
    public long HeaderBytes { get => Key.IsEmpty ? ChangeCount : 0; init => ChangeCount = value; }

    public long Lease { get; init; }

    /// <summary>Gets the lease's time to live in milliseconds, negated if it is the key's own lease.</summary>
    public long LeaseTerm { get; init; }

    /// <summary>Gets whether the term is a deadline, which needs format 4.</summary>
    public bool HasDeadline => LeaseTerm < -LeaseRow.MaxTtl;

    /// <summary>Gets an upper bound of the encoded size.</summary>
    public int Bytes => Key.Length + Value.Length + 65;

    /// <summary>Writes the fields of each change in MessagePack, without any framing.</summary>
    public static ReadOnlyMemory<byte> Encode(IReadOnlyList<ShippedChange> changes)
    {
        ArrayBufferWriter<byte> buffer = new(changes.Sum(change => change.Bytes) + 1);
        StrictWriter writer = new(buffer);
        foreach (ShippedChange change in changes)
        {
            writer.Write(change.Revision);
            writer.Write(change.Timestamp.Value);
            writer.Write(change.Key.Span);
            writer.Write(change.Value.Span);
            writer.Write(change.IsDelete);
            writer.Write(change.CreateRevision);
            writer.Write(change.ChangeCount);
            writer.Write(change.Lease);
            writer.Write(change.LeaseTerm);
        }

        writer.Flush();
        return buffer.WrittenMemory;
    }

    /// <summary>Reads changes; null if they are malformed.</summary>
    public static List<ShippedChange>? Decode(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            List<ShippedChange> changes = [];
            for (StrictReader reader = new(bytes); !reader.End;)
            {
                changes.Add(Read(ref reader));
            }

            return changes;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    /// <summary>As <see cref="Decode"/>, but many changes are read again for each pass. A list of deletes takes
    /// several times their encoded size.</summary>
    public static IEnumerable<ShippedChange>? DecodeLazily(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length <= MaxListedBytes)
        {
            return Decode(bytes);
        }

        try
        {
            for (StrictReader reader = new(bytes); !reader.End;)
            {
                _ = Read(ref reader);
            }

            return ReadEach(bytes);
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    private static IEnumerable<ShippedChange> ReadEach(ReadOnlyMemory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            StrictReader reader = new(bytes);
            ShippedChange change = Read(ref reader);
            bytes = bytes[(int)reader.Consumed..];
            yield return change;
        }
    }

    private static ShippedChange Read(ref StrictReader reader) => new(
        reader.ReadInt64(), new(reader.ReadInt64()), reader.ReadBytesMemory(), reader.ReadBytesMemory(),
        reader.ReadBoolean())
    {
        CreateRevision = reader.ReadInt64(),
        ChangeCount = reader.ReadInt64(),
        Lease = reader.ReadInRange(0, long.MaxValue - 1),
        LeaseTerm = reader.ReadInRange(-LeaseRow.MaxDeadline, LeaseRow.MaxTtl),
    };
}
