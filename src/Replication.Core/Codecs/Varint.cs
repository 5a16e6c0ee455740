using System.Runtime.CompilerServices;

namespace Replication.Codecs;

/// <summary>LEB128 integers. Both methods advance their span.</summary>
internal static class Varint
{
    public const int MaxBytes = 10;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref Span<byte> destination, long value)
    {
        int at = 0;
        ulong rest = (ulong)value;
        for (; rest >= 0x80; rest >>= 7)
        {
            destination[at++] = (byte)(rest | 0x80);
        }

        destination[at] = (byte)rest;
        destination = destination[(at + 1)..];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static long Read(ref ReadOnlySpan<byte> source)
    {
        long value = 0;
        for (int at = 0; ; at++)
        {
            byte next = source[at];
            value |= (long)(next & 0x7F) << (7 * at);
            if (next < 0x80)
            {
                source = source[(at + 1)..];
                return value;
            }
        }
    }
}
