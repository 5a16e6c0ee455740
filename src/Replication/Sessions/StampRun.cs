using Replication.Codecs;

namespace Replication.Sessions;

/// <summary>Up to 255 writes of one writer with consecutive sequence numbers. Part of the format.</summary>
internal readonly record struct StampRun(long Writer, long Principal, long First, int Count)
{
    public const int Bytes = 3 * sizeof(long);

    public static StampRun Read(ReadOnlySpan<byte> bytes)
    {
        long packed = LittleEndian.At(bytes, 2);
        return new(LittleEndian.At(bytes, 0), LittleEndian.At(bytes, 1), packed >>> 8, (byte)packed);
    }

    public void Write(ref Span<byte> rest) => LittleEndian.Write(ref rest, Writer, Principal, (First << 8) + Count);

    public bool Overlaps(in StampRun other) =>
        Writer == other.Writer && First < other.First + other.Count && other.First < First + Count;
}
