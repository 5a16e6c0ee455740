using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Shipping;

/// <summary>A file of a shipment, and the offset of its first byte there.</summary>
internal readonly record struct ShippedFile(Table Table, long Start)
{
    public long End => Start + Table.Info.Length;

    /// <summary>Gets where its overlap with a chunk starts in the file, and where that is in the chunk.</summary>
    public (int InFile, Range InChunk) Overlap(long offset, int length) => (
        (int)Math.Max(0, offset - Start), (int)Math.Max(0, Start - offset)..(int)Math.Min(length, End - offset));
}

/// <summary>A shipment is one range of bytes: an encoded manifest, and then its files by rising number. Old files
/// come first because a newer manifest is most likely to list them too.</summary>
internal static class ShipmentLayout
{
    public static IEnumerable<Table> FilesOf(Manifest manifest) =>
        manifest.AllTables.Where(table => !table.Info.IsInline).OrderBy(table => table.Info.Number);

    public static ShippedFile[] Of(Manifest manifest, int manifestBytes)
    {
        List<ShippedFile> files = [];
        foreach (Table table in FilesOf(manifest))
        {
            files.Add(new(table, files is [.., var previous] ? previous.End : manifestBytes));
        }

        return [.. files];
    }

    /// <summary>Finds the first file that has a byte at or after an offset.</summary>
    public static int Find(ShippedFile[] files, long offset)
    {
        (int low, int high) = (0, files.Length);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = files[middle].End <= offset ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
