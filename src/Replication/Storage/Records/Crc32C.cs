using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Replication.Storage.Records;

/// <summary>CRC-32C (Castagnoli), by the processor's instruction where there is one.</summary>
internal static class Crc32C
{
    // The instruction takes three cycles, and one can begin in each: so three lanes of this length go side by side.
    private const int LaneBytes = 256;

    // What a lane of zeros makes of each value of each of a sum's four bytes.
    private static readonly uint[] Shifted = ShiftAll();

    public static uint Compute(ReadOnlySpan<byte> bytes) => ~Append(~0u, bytes);

    /// <summary>Goes on with a running sum; starts at all ones and is inverted at the end.</summary>
    public static uint Append(uint running, ReadOnlySpan<byte> bytes)
    {
        for (; bytes.Length >= 3 * LaneBytes; bytes = bytes[(3 * LaneBytes)..])
        {
            running = AppendLanes(running, MemoryMarshal.Cast<byte, ulong>(bytes));
        }

        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes))
        {
            running = Append(running, word);
        }

        foreach (byte value in bytes[(bytes.Length & -sizeof(ulong))..])
        {
            running = BitOperations.Crc32C(running, value);
        }

        return running;
    }

    private static uint Append(uint running, ulong word) =>
        BitOperations.Crc32C(running, BitConverter.IsLittleEndian ? word : BinaryPrimitives.ReverseEndianness(word));

    // The sum is linear: that of two parts is that of the first, followed by zeros, plus that of the second from zero.
    private static uint AppendLanes(uint first, ReadOnlySpan<ulong> words)
    {
        const int LaneWords = LaneBytes / sizeof(ulong);
        (uint second, uint third) = (0, 0);
        for (int i = 0; i < LaneWords; i++)
        {
            first = Append(first, words[i]);
            second = Append(second, words[LaneWords + i]);
            third = Append(third, words[(2 * LaneWords) + i]);
        }

        return Shift(Shift(first) ^ second) ^ third;
    }

    private static uint Shift(uint sum) => Shifted[(byte)sum] ^ Shifted[256 + (byte)(sum >> 8)]
        ^ Shifted[512 + (byte)(sum >> 16)] ^ Shifted[768 + (sum >> 24)];

    private static uint[] ShiftAll()
    {
        byte[] zeros = new byte[LaneBytes];
        return [.. Enumerable.Range(0, 4 * 256).Select(at => Append((uint)(at % 256) << (8 * (at / 256)), zeros))];
    }
}
