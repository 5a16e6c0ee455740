using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine;

/// <summary>Opens the built-in engine.</summary>
/// <param name="sizes">The sizes of its files; null for the defaults.</param>
internal sealed class LsmEngineFactory(TableSizes? sizes = null) : IKeyValueEngineFactory
{
    // A compaction step must fit in the part of the disk reserve that deletes leave.
    private const int TablesPerReserve = 16;

    /// <summary>Gets the largest key with its value. Links size their entries by it, so it matches the write-ahead
    /// log.</summary>
    public int MaxRecordBytes { get; init; } = new RecordLogOptions { Directory = "log" }.RecordBytesMax;

    public IKeyValueEngine Open(
        IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(records);
        ArgumentException.ThrowIfNullOrEmpty(directory);
        ArgumentNullException.ThrowIfNull(options);
        LegacyState.RequireNone(files, directory);
        TableFolder folder = FolderOf(files, directory, options);
        try
        {
            ManifestStore store =
                options.IsRepairedByOwner ? ManifestStore.OpenOrStandIn(folder) : ManifestStore.Open(folder);
            return new LsmEngine(store, options) { MaxRecordBytes = MaxRecordBytes };
        }
        catch
        {
            folder.Close();
            throw;
        }
    }

    public TableFolder FolderOf(IFileSystem files, string directory, KeyValueEngineOptions options)
    {
        TableSizes chosen = sizes ?? new();
        if (sizes is null && options.DiskReserveBytes > 0)
        {
            long fitting = options.DiskReserveBytes / TablesPerReserve;
            chosen = chosen with { TableBytes = (int)Math.Clamp(fitting, 1 << 20, chosen.TableBytes) };
        }

        return new(files, directory, options.SharedCache ?? new BlockCache(options.OwnCacheBytes), chosen);
    }
}
