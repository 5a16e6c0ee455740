using System.Text;
using Replication.Hosting;

namespace Replication.TestSupport;

/// <summary>Makes texts that a search of raw bytes finds in any file, and searches for them.</summary>
/// <remarks>A marker is random, so its first occurrence in a compressed block stays literal. Any third of it counts,
/// because a chunk's end or a shared key prefix may cut it.</remarks>
public static class Markers
{
    private const int PartLength = 8;
    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

    public static string New(Random? random = null) => (random ?? Random.Shared).GetString(Letters, 3 * PartLength);

    /// <summary>Puts a marker in the middle of a text that compresses well.</summary>
    public static string Padded(string marker, int length) =>
        marker.PadLeft((length + marker.Length) / 2, '.').PadRight(length, '.');

    public static bool IsIn(ReadOnlySpan<byte> bytes, string marker)
    {
        foreach (byte[] part in Encoding.ASCII.GetBytes(marker).Chunk(PartLength))
        {
            if (bytes.IndexOf(part) >= 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Names the files on any node's disk that have one of some markers.</summary>
    public static string[] Find(TestCluster cluster, params string[] markers) =>
        [.. cluster.Disks.SelectMany(disk => Find(disk.Value, markers), (disk, found) => $"{disk.Key}:{found}")];

    /// <summary>Names the files that have one of some markers, each with the number of that marker.</summary>
    public static string[] Find(IFileSystem files, params string[] markers) =>
    [
        .. from path in PathsBelow(files, "")
           let bytes = Read(files, path)
           from marker in markers.Index()
           where IsIn(bytes, marker.Item)
           select $"{path} has #{marker.Index}",
    ];

    private static IEnumerable<string> PathsBelow(IFileSystem files, string directory) => files.List(directory)
        .Select(name => directory == "" ? name : $"{directory}/{name}")
        .SelectMany(path => files.List(path).Count > 0 ? PathsBelow(files, path) : [path]);

    private static byte[] Read(IFileSystem files, string path)
    {
        try
        {
            using IFile file = files.Open(path, FileOpenMode.Existing);
            byte[] bytes = new byte[file.Length];
            file.Read(0, bytes);
            return bytes;
        }
        catch (StorageFailedException) when (path == "lock" || !IsFile(files, path))
        {
            return [];
        }
    }

    // An empty directory cannot be opened, nor can a file that the node has just deleted.
    private static bool IsFile(IFileSystem files, string path) =>
        Path.HasExtension(path) && files.List(Path.GetDirectoryName(path)!.Replace('\\', '/'))
            .Contains(Path.GetFileName(path));
}
