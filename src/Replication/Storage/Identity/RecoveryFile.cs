using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The files in which a survivor remembers recoveries from lost nodes.</summary>
internal static class RecoveryFile
{
    /// <summary>The refused nodes and the last plan.</summary>
    public const string Name = "lost-nodes";

    /// <summary>The recoveries that can no longer be cancelled. Earlier releases ignore this file.</summary>
    public const string CutsName = "recovery-cuts";

    private const int FormatVersion = 1;

    /// <summary>Reads the content; null if the file does not exist.</summary>
    public static byte[]? Read(IFileSystem files, string name = Name) =>
        files.List(string.Empty).Contains(name) ? AtomicFile.Read(files, name, FormatVersion) : null;

    public static void Write(IFileSystem files, byte[] content, string name = Name) =>
        AtomicFile.Write(files, name, FormatVersion, content);
}
