using System.IO.Hashing;

namespace Replication.Storage.Tables;

/// <summary>A blocked Bloom filter with about 1% false positives, in consecutive pages of equal size. A lookup reads
/// one cache line of one page.</summary>
/// <param name="Offset">Where the first page is in the file.</param>
/// <param name="Pages">How many there are; 0 if the table has no filter.</param>
/// <param name="PageBytes">The size of each, without its trailer.</param>
internal readonly record struct BloomFilter(int Offset, int Pages, int PageBytes)
{
    public const int LineBytes = 64;

    private const int BitsPerKey = 10;
    private const int Probes = 6;

    public static ulong HashOf(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key);

    public static BloomFilter For(int keys, int offset, int blockBytes)
    {
        int lines = (int)((long)keys * BitsPerKey / (8 * LineBytes)) + 1;
        int pages = ((lines * LineBytes) + blockBytes - 1) / blockBytes;
        return new(offset, pages, (lines + pages - 1) / pages * LineBytes);
    }

    /// <summary>Builds the content of all pages.</summary>
    public byte[] Build(ReadOnlySpan<ulong> hashes)
    {
        byte[] bits = new byte[Pages * PageBytes];
        foreach (ulong hash in hashes)
        {
            Span<byte> line = bits.AsSpan(LineOf(hash), LineBytes);
            for (uint probe = 0, mixed = (uint)hash; probe < Probes; probe++, mixed *= 0x9E3779B9)
            {
                line[(int)(mixed >> 26)] |= (byte)(1 << (int)((mixed >> 23) & 7));
            }
        }

        return bits;
    }

    public BlockHandle PageOf(ulong hash)
    {
        int length = PageBytes + TableFormat.TrailerBytes;
        return new(Offset + (LineOf(hash) / PageBytes * length), length);
    }

    public bool MayContain(ReadOnlySpan<byte> page, ulong hash)
    {
        ReadOnlySpan<byte> line = page.Slice(LineOf(hash) % PageBytes, LineBytes);
        for (uint probe = 0, mixed = (uint)hash; probe < Probes; probe++, mixed *= 0x9E3779B9)
        {
            if ((line[(int)(mixed >> 26)] & (1 << (int)((mixed >> 23) & 7))) == 0)
            {
                return false;
            }
        }

        return true;
    }

    private int LineOf(ulong hash) => (int)(((hash >> 32) * (ulong)(Pages * PageBytes / LineBytes)) >> 32) * LineBytes;
}
