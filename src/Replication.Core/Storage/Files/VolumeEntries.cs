namespace Replication.Storage.Files;

/// <summary>Recognizes the entries that file systems, file servers and desktop tools add to a directory.</summary>
internal static class VolumeEntries
{
    public static bool Contains(string name) =>
        name is "lost+found" or ".snapshot" or ".snapshots" or ".zfs" or ".gitkeep" or ".keep"
            or ".DS_Store" or ".fseventsd" or ".Spotlight-V100" or ".TemporaryItems" or ".Trashes"
            or "System Volume Information" or "$RECYCLE.BIN" or "$Recycle.Bin" or "desktop.ini" or "Thumbs.db"
        || name.StartsWith("._", StringComparison.Ordinal)
        || name.StartsWith(".nfs", StringComparison.Ordinal)
        || name.StartsWith(".Trash-", StringComparison.Ordinal);
}
