using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The lowest epochs in which the stores of a restored or recovered node may accept writes. They also cover
/// stores that have no history yet, or do not exist yet.</summary>
/// <param name="All">The floor that the operator chose for every store; 0 for none.</param>
/// <param name="Stores">Floors by name.</param>
/// <remarks>The file holds, little-endian: the floor of all (4), then pairs of a name (length in 7-bit groups, UTF-8)
/// and its floor (4).</remarks>
internal sealed record EpochFloors(int All, IReadOnlyDictionary<string, int> Stores)
{
    /// <summary>The highest epoch that can be chosen. The rest of its 16 bits is left for later failovers.</summary>
    public const int Max = 60_000;

    /// <summary>The name under which backups and the catalog keep a floor of every store.</summary>
    public const string AnyStore = "*";

    public const string FileName = "epoch-floors";
    private const int FormatVersion = 1;

    /// <exception cref="StorageCorruptedException">The file is damaged.</exception>
    public static EpochFloors Read(IFileSystem files)
    {
        Dictionary<string, int> stores = new(StringComparer.Ordinal);
        if (!files.List(string.Empty).Contains(FileName))
        {
            return new(0, stores);
        }

        using BinaryReader reader = new(new MemoryStream(AtomicFile.Read(files, FileName, FormatVersion)));
        int all = reader.ReadInt32();
        while (reader.BaseStream.Position < reader.BaseStream.Length)
        {
            stores[reader.ReadString()] = reader.ReadInt32();
        }

        return new(all, stores);
    }

    public int Of(string store) =>
        Math.Max(All, Math.Max(Stores.GetValueOrDefault(AnyStore), Stores.GetValueOrDefault(store)));

    /// <summary>Lists the floors that have an effect, including that of <see cref="AnyStore"/>.</summary>
    public IEnumerable<(string Store, int Floor)> List() =>
        from store in Stores.Keys.Union([AnyStore])
        where Of(store) > 1
        select (store, Of(store));

    /// <summary>Replaces the file durably.</summary>
    public void Write(IFileSystem files)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(All);
        foreach ((string name, int floor) in Stores)
        {
            writer.Write(name);
            writer.Write(floor);
        }

        AtomicFile.Write(files, FileName, FormatVersion, stream.ToArray());
    }
}
