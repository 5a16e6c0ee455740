using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The file with the level that all founders allowed in a bootstrap (1 byte). Earlier releases ignore it.
/// </summary>
internal static class FoundingLevel
{
    public const string FileName = "founding-level";
    private const int FormatVersion = 1;

    /// <summary>Reads the level; none if no bootstrap has recorded one.</summary>
    public static ClusterLevel Read(IFileSystem files)
    {
        try
        {
            return files.List(string.Empty).Contains(FileName)
                && AtomicFile.Read(files, FileName, FormatVersion) is [var level]
                ? (ClusterLevel)level
                : ClusterLevel.None;
        }
        catch (StorageCorruptedException)
        {
            // It matters only until the gate. Without it, the founders agree on the level as after init.
            return ClusterLevel.None;
        }
    }

    /// <summary>Replaces the file durably.</summary>
    public static void Write(IFileSystem files, ClusterLevel level) =>
        AtomicFile.Write(files, FileName, FormatVersion, [(byte)level]);
}
