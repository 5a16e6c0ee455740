using Replication.Hosting;

namespace Replication.Tests.Log;

/// <summary>Adds up the bytes that are written to a disk.</summary>
internal sealed class CountingFiles(IFileSystem disk) : IFileSystem
{
    private long _written;

    public long Written => Volatile.Read(ref _written);

    public IFile Open(string path, FileOpenMode mode) => new CountedFile(this, disk.Open(path, mode));

    public IReadOnlyList<string> List(string directory) => disk.List(directory);

    public void CreateDirectory(string directory) => disk.CreateDirectory(directory);

    public void Rename(string source, string target) => disk.Rename(source, target);

    public void Delete(string path) => disk.Delete(path);

    public void DeleteDirectory(string directory) => disk.DeleteDirectory(directory);

    public void SyncDirectory(string directory) => disk.SyncDirectory(directory);

    public IDisposable Lock(string path) => disk.Lock(path);

    public long GetFreeBytes() => disk.GetFreeBytes();

    bool IFileSystem.TryLink(string source, string target) => disk.TryLink(source, target);

    private sealed class CountedFile(CountingFiles owner, IFile file) : IFile
    {
        public long Length => file.Length;

        public int Read(long offset, Span<byte> destination) => file.Read(offset, destination);

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            Interlocked.Add(ref owner._written, source.Length);
            file.Write(offset, source);
        }

        public void Sync() => file.Sync();

        public void DropCache() => file.DropCache();

        public void SetLength(long length) => file.SetLength(length);

        public void Dispose() => file.Dispose();
    }
}
