using System.Buffers.Binary;

namespace Replication.Storage.Memtables;

/// <summary>Sorts nodes by key, seven bytes at a time, so that comparisons do not follow pointers.</summary>
internal static class KeySorter
{
    private const int DigitBytes = 7;

    public static void Sort(KeyList keys, uint[] nodes)
    {
        ulong[] digits = new ulong[nodes.Length];
        Stack<(int First, int End, int Skipped)> ties = new([(0, nodes.Length, 0)]);
        while (ties.TryPop(out (int First, int End, int Skipped) tie))
        {
            bool isSorted = true;
            for (int i = tie.First; i < tie.End; i++)
            {
                digits[i] = DigitOf(keys.KeyOf(nodes[i])[tie.Skipped..]);
                isSorted &= i == tie.First || digits[i - 1] <= digits[i];
            }

            if (!isSorted)
            {
                Array.Sort(digits, nodes, tie.First, tie.End - tie.First);
            }

            for (int first = tie.First, end = first + 1; end <= tie.End; end++)
            {
                if (end == tie.End || digits[end] != digits[first])
                {
                    if (end - first > 1)
                    {
                        ties.Push((first, end, tie.Skipped + DigitBytes));
                    }

                    first = end;
                }
            }
        }
    }

    // The last byte is the length, so that different keys tie only if both go on.
    private static ulong DigitOf(ReadOnlySpan<byte> rest)
    {
        Span<byte> digit = stackalloc byte[sizeof(ulong)];
        digit.Clear();
        rest[..Math.Min(rest.Length, DigitBytes)].CopyTo(digit);
        digit[DigitBytes] = (byte)Math.Min(rest.Length, DigitBytes + 1);
        return BinaryPrimitives.ReadUInt64BigEndian(digit);
    }
}
