using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>Leads from a key's hash straight to its row, in place of the filter and three binary searches. It exists
/// only in memory, for tables that this process wrote; see <see cref="BlockCache.CanIndex"/>.</summary>
internal sealed class HashIndex
{
    public const int BytesPerRow = 2 * sizeof(ulong);

    // A longer chain means that keys were chosen to collide.
    private const int MaxProbes = 128;

    // A slot has 24 bits of the hash, the number of the block plus 1 (24), and that of the entry (16).
    private const int TagShift = 40;
    private const int BlockShift = 16;

    private readonly ulong[] _slots;
    private readonly BlockHandle[] _blocks;

    private HashIndex(int rows, BlockHandle[] blocks) => (_slots, _blocks) = (new ulong[2 * rows], blocks);

    /// <summary>Builds the index from the hashes of all rows in order; null if too many collide.</summary>
    public static HashIndex? Build(ReadOnlySpan<ulong> hashes, List<(BlockHandle Handle, int Rows)> blocks)
    {
        HashIndex index = new(hashes.Length, [.. blocks.Select(block => block.Handle)]);
        for (int block = 0, row = 0; block < blocks.Count; block++)
        {
            for (uint entry = 0; entry < blocks[block].Rows; entry++, row++)
            {
                int probe = 0;
                while (index.SlotOf(hashes[row], probe) != 0)
                {
                    if (++probe == MaxProbes)
                    {
                        return null;
                    }
                }

                index.SlotOf(hashes[row], probe) =
                    (hashes[row] << TagShift) | ((ulong)(block + 1) << BlockShift) | entry;
            }
        }

        return index;
    }

    public Lookup Find(Table table, ReadOnlySpan<byte> key, ulong hash, ReadMode mode, ref byte[]? entry)
    {
        for (int probe = 0; probe < MaxProbes && SlotOf(hash, probe) is > 0 and ulong slot; probe++)
        {
            ulong place = slot ^ (hash << TagShift);
            if (place >> TagShift != 0)
            {
                continue;
            }

            using BlockLease lease =
                table.Read(_blocks[(place >> BlockShift) - 1], mode, TableCursor.KindAt(TableCursor.DataDepth));
            if (lease.IsMissing)
            {
                return Lookup.WouldBlock;
            }

            ReadOnlySpan<byte> candidate = new Block(lease.Bytes)[(ushort)place];
            if (Block.KeyOf(candidate).SequenceEqual(key))
            {
                entry = candidate.ToArray();
                return Lookup.Found;
            }
        }

        return Lookup.Absent;
    }

    private ref ulong SlotOf(ulong hash, int probe)
    {
        int at = (int)(((hash >> 32) * (ulong)_slots.Length) >> 32) + probe;
        return ref _slots[at < _slots.Length ? at : at - _slots.Length];
    }
}
