using System.Buffers.Binary;
using Replication.Codecs;

namespace Replication.Sessions;

/// <summary>What a <see cref="WriteRecord"/> keeps of a result. The numbers are part of the format.</summary>
internal enum KeptResult : byte
{
    /// <summary>The result, which is too short to hold a stored value.</summary>
    Short = 0,

    /// <summary>The result of the first of several merged writes.</summary>
    Merged = 1,

    /// <summary>The hash of the command, then the result.</summary>
    Hashed = 2,

    /// <summary>The hash of the command. The result may be in the node's <see cref="ResultCache"/>.</summary>
    Large = 3,
}

/// <summary>A view of the record of one executed entry. It starts and ends with its length, so that a series of
/// records can be read in both directions.</summary>
internal readonly ref struct WriteRecord(ReadOnlySpan<byte> bytes)
{
    public const int OverheadBytes = RunsAt + sizeof(ushort);

    private const int NumbersAt = 4;
    private const int RunsAt = NumbersAt + (3 * sizeof(long));

    private readonly ReadOnlySpan<byte> _bytes = bytes;

    public int Length => _bytes.Length;

    public KeptResult Kind => (KeptResult)_bytes[2];

    public long Index => LittleEndian.At(_bytes[NumbersAt..], 0);

    public LogId Id => new(new Term(LittleEndian.At(_bytes[NumbersAt..], 1)), new LogIndex(Index));

    public HybridTimestamp Timestamp => new(LittleEndian.At(_bytes[NumbersAt..], 2));

    public ReadOnlySpan<byte> Runs => _bytes.Slice(RunsAt, _bytes[3] * StampRun.Bytes);

    public ReadOnlySpan<byte> Kept => _bytes[(RunsAt + Runs.Length)..^sizeof(ushort)];

    public static WriteRecord FirstOf(ReadOnlySpan<byte> records) => new(records[..LengthAt(records)]);

    public static WriteRecord LastOf(ReadOnlySpan<byte> records) =>
        new(records[^LengthAt(records[^sizeof(ushort)..])..]);

    public static bool StartsWithOne(ReadOnlySpan<byte> records)
    {
        if (records is not [_, _, <= (byte)KeptResult.Large and var kind, var runs, ..])
        {
            return false;
        }

        int length = LengthAt(records);
        int hashBytes = kind >= (byte)KeptResult.Hashed ? sizeof(long) : 0;
        return length >= OverheadBytes + (runs * StampRun.Bytes) + hashBytes && length <= records.Length
            && LengthAt(records[(length - sizeof(ushort))..]) == length;
    }

    /// <summary>Fills a record, except for the part that it returns: <see cref="Kept"/>.</summary>
    public static Span<byte> Write(
        Span<byte> record, KeptResult kind, LogId id, HybridTimestamp timestamp, ReadOnlySpan<byte> runs)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(record, (ushort)record.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(record[^sizeof(ushort)..], (ushort)record.Length);
        (record[2], record[3]) = ((byte)kind, (byte)(runs.Length / StampRun.Bytes));
        Span<byte> rest = record[NumbersAt..];
        LittleEndian.Write(ref rest, id.Index.Value, id.Term.Value, timestamp.Value);
        runs.CopyTo(rest);
        return record[(RunsAt + runs.Length)..^sizeof(ushort)];
    }

    /// <summary>Looks for any of some writes. For a single write, also tells its place in the entry.</summary>
    public bool Contains(in StampRun wanted, out int part, out long principal)
    {
        (part, principal) = (0, 0);
        for (ReadOnlySpan<byte> rest = Runs; !rest.IsEmpty; rest = rest[StampRun.Bytes..])
        {
            StampRun run = StampRun.Read(rest);
            if (run.Overlaps(wanted))
            {
                (part, principal) = (part + (int)(wanted.First - run.First), run.Principal);
                return true;
            }

            part += run.Count;
        }

        return false;
    }

    private static int LengthAt(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt16LittleEndian(bytes);
}
