using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The file with the refused nodes and the last plan of a recovery from lost nodes.</summary>
internal static class RecoveryFile
{
    public const string Name = "lost-nodes";
    private const int FormatVersion = 1;

    /// <summary>Reads the content; null if the file does not exist.</summary>
    public static byte[]? Read(IFileSystem files) =>
        files.List(string.Empty).Contains(Name) ? AtomicFile.Read(files, Name, FormatVersion) : null;

    public static void Write(IFileSystem files, byte[] content) =>
        AtomicFile.Write(files, Name, FormatVersion, content);
}
