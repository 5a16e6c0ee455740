using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.Numerics;
using KvProcesses.Workloads;

namespace Replication.Embedded.Scale;

/// <summary>Keys of 16 bytes, and values of 100 bytes that follow from them and do not compress.</summary>
internal static class ScaleData
{
    public static byte[] Key(long number)
    {
        byte[] key = new byte[16];
        _ = Utf8Formatter.TryFormat(number, key, out _, new StandardFormat('D', 16));
        return key;
    }

    public static byte[] Value(long number, int version = 0)
    {
        byte[] value = new byte[100];
        SplitMix64 random = new(SplitMix64.Mix((ulong)(number + ((long)version << 32))));
        for (int at = 0; at < value.Length; at += sizeof(uint))
        {
            BinaryPrimitives.WriteUInt32LittleEndian(value.AsSpan(at), (uint)random.Next());
        }

        return value;
    }

    /// <summary>Maps the numbers below a count to the same numbers in random order, without a table.</summary>
    public static long Shuffled(long number, int count)
    {
        // A Feistel network permutes a power of four. Repeating it skips the results that are too large.
        int half = (BitOperations.Log2((uint)count) / 2) + 1;
        long mask = (1L << half) - 1;
        do
        {
            for (long round = 1; round <= 4; round++)
            {
                long low = number & mask;
                long mixed = (long)(SplitMix64.Mix((ulong)(low + (round << 32))) & (ulong)mask);
                number = (low << half) | ((number >> half) ^ mixed);
            }
        }
        while (number >= count);
        return number;
    }
}
