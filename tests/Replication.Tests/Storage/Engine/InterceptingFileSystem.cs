using Replication.Hosting;

namespace Replication.Tests.Storage.Engine;

/// <summary>Tells of every change before it happens; what the hearer throws takes the place of the change.</summary>
internal sealed class InterceptingFileSystem(IFileSystem inner, Action<string> before) : IFileSystem
{
    /// <summary>Gets or sets what happens within each read of a file.</summary>
    public Action? Reading { get; set; }

    /// <summary>Gets or sets what is told the path and the size of each completed read.</summary>
    public Action<string, int>? HasRead { get; set; }

    /// <summary>Gets or sets what is told the path of each existing file that is opened.</summary>
    public Action<string>? OpeningExisting { get; set; }

    /// <summary>Gets what reports another amount of free space, or null for the real one.</summary>
    public Func<long?>? FreeBytes { get; init; }

    public IFile Open(string path, FileOpenMode mode)
    {
        if (mode != FileOpenMode.Existing)
        {
            before($"open {path}");
        }
        else
        {
            OpeningExisting?.Invoke(path);
        }

        return new InterceptingFile(inner.Open(path, mode), path, before, this);
    }

    public IReadOnlyList<string> List(string directory) => inner.List(directory);

    public void CreateDirectory(string directory)
    {
        before($"create directory {directory}");
        inner.CreateDirectory(directory);
    }

    public void Rename(string source, string target)
    {
        before($"rename {target}");
        inner.Rename(source, target);
    }

    public void Delete(string path)
    {
        before($"delete {path}");
        inner.Delete(path);
    }

    public void DeleteDirectory(string directory)
    {
        before($"delete directory {directory}");
        inner.DeleteDirectory(directory);
    }

    public void SyncDirectory(string directory)
    {
        before($"sync directory {directory}");
        inner.SyncDirectory(directory);
    }

    public IDisposable Lock(string path) => inner.Lock(path);

    public long GetFreeBytes() => FreeBytes?.Invoke() ?? inner.GetFreeBytes();

    private sealed class InterceptingFile(IFile inner, string path, Action<string> before, InterceptingFileSystem files)
        : IFile
    {
        public long Length => inner.Length;

        public int Read(long offset, Span<byte> destination)
        {
            files.Reading?.Invoke();
            int bytes = inner.Read(offset, destination);
            files.HasRead?.Invoke(path, bytes);
            return bytes;
        }

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            before($"write {path}");
            inner.Write(offset, source);
        }

        public void Sync()
        {
            before($"sync {path}");
            inner.Sync();
        }

        public void DropCache() => inner.DropCache();

        public void SetLength(long length)
        {
            before($"set length {path}");
            inner.SetLength(length);
        }

        public void Dispose() => inner.Dispose();
    }
}
