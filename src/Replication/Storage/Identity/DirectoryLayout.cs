using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>Where things are in the data directory of a node.</summary>
internal static class DirectoryLayout
{
    /// <summary>The file that is locked while somebody uses the directory.</summary>
    public const string Lock = "lock";

    /// <summary>The directory of the write-ahead log of all groups.</summary>
    public const string Log = "wal";

    /// <summary>The directory above those of the groups' states.</summary>
    public const string Groups = "groups";

    /// <summary>The directory above those of the snapshots on their way.</summary>
    public const string Snapshots = "snapshots";

    /// <summary>The directory of what was created and removed while the node ran.</summary>
    public const string Catalog = "catalog";

    /// <summary>The name of a snapshot that arrived whole, and is to be taken up.</summary>
    public const string ReceivedSnapshot = "received";

    /// <summary>Gets whether a file or folder is named after a group. Other entries are not the node's.</summary>
    public static bool IsGroupId(string name) => name.Length == 16 && name.All(char.IsAsciiHexDigitLower);

    /// <summary>Gets the directory of a group's state.</summary>
    public static string StateOf(GroupId group) => FilePath.Combine(Groups, group.ToString());

    /// <summary>Gets the directory of a group's snapshots on their way.</summary>
    public static string SnapshotsOf(GroupId group) => FilePath.Combine(Snapshots, group.ToString());
}
