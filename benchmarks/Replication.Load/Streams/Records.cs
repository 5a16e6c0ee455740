using Replication.Load.Measuring;

namespace Replication.Load.Streams;

/// <summary>Random records that follow from their position, and cost nothing to create.</summary>
internal static class Records
{
    // A prime, so that records do not repeat, and far more than a compressor's window.
    private const int Offsets = 16_777_213;
    private static readonly byte[] Pool = LoadKeys.RandomValue(Offsets + (256 << 10));

    public static ReadOnlyMemory<byte> At(long position, int bytes) =>
        Pool.AsMemory((int)(position * bytes % Offsets), bytes);

    public static void Verify(long position, int bytes, ReadOnlySpan<byte> record)
    {
        if (!record.SequenceEqual(At(position, bytes).Span))
        {
            throw new InvalidOperationException($"Record {position} is not the one that was appended there.");
        }
    }
}
