using System.Collections.Concurrent;
using System.Text;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Tests.Encrypting;

/// <summary>Text that stands for users' data, and searches for it.</summary>
internal static class Marker
{
    public const string Text = "TOP-SECRET-MARKER";

    private static readonly byte[] Bytes = Encoding.UTF8.GetBytes(Text);

    /// <summary>Gets the marker followed by bytes that do not compress.</summary>
    public static byte[] Value(int length, int seed = 0)
    {
        byte[] value = new byte[length];
        new Random(seed).NextBytes(value);
        Bytes.CopyTo(value, 0);
        return value;
    }

    public static bool IsIn(ReadOnlySpan<byte> bytes) => bytes.IndexOf(Bytes) >= 0;

    public static string[] Find(IFileSystem disk) => [.. Paths(disk).Where(path => IsIn(TryRead(disk, path)))];

    public static IEnumerable<string> Paths(IFileSystem disk, string folder = "") => disk.List(folder)
        .Select(name => FilePath.Combine(folder, name)).SelectMany(path => Paths(disk, path).DefaultIfEmpty(path));

    /// <returns>No bytes for a folder.</returns>
    public static byte[] TryRead(IFileSystem disk, string path)
    {
        try
        {
            using IFile file = disk.Open(path, FileOpenMode.Existing);
            byte[] bytes = new byte[file.Length];
            file.Read(0, bytes);
            return bytes;
        }
        catch (StorageFailedException)
        {
            return [];
        }
    }

    /// <summary>Notes each file to which the marker is ever written, so that temporary files count too.</summary>
    public sealed class Watch(IFileSystem disk, ConcurrentDictionary<string, bool> written) : IFileSystem
    {
        public IFile Open(string path, FileOpenMode mode) => new WatchedFile(disk.Open(path, mode), path, written);

        public IReadOnlyList<string> List(string directory) => disk.List(directory);

        public void CreateDirectory(string directory) => disk.CreateDirectory(directory);

        public void Rename(string source, string target) => disk.Rename(source, target);

        public void Delete(string path) => disk.Delete(path);

        public void DeleteDirectory(string directory) => disk.DeleteDirectory(directory);

        public void SyncDirectory(string directory) => disk.SyncDirectory(directory);

        public IDisposable Lock(string path) => disk.Lock(path);

        public long GetFreeBytes() => disk.GetFreeBytes();
    }

    private sealed class WatchedFile(IFile file, string path, ConcurrentDictionary<string, bool> written) : IFile
    {
        public long Length => file.Length;

        public int Read(long offset, Span<byte> destination) => file.Read(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            bool isMarked = IsIn(source);
            written.AddOrUpdate(path, isMarked, (_, was) => was || isMarked);
            file.Write(offset, source);
        }

        public void Sync() => file.Sync();

        public void DropCache() => file.DropCache();

        public void SetLength(long length) => file.SetLength(length);

        public void Dispose() => file.Dispose();
    }
}
