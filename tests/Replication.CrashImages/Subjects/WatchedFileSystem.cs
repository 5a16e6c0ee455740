using Replication.Hosting;

namespace Replication.CrashImages.Subjects;

/// <summary>Reports the path of each file that is about to be created.</summary>
internal sealed class WatchedFileSystem(IFileSystem inner, Action<string> creating) : IFileSystem
{
    public IFile Open(string path, FileOpenMode mode)
    {
        if (mode == FileOpenMode.New)
        {
            creating(path);
        }

        return inner.Open(path, mode);
    }

    public IReadOnlyList<string> List(string directory) => inner.List(directory);

    public void CreateDirectory(string directory) => inner.CreateDirectory(directory);

    public void Rename(string source, string target) => inner.Rename(source, target);

    public void Delete(string path) => inner.Delete(path);

    public void DeleteDirectory(string directory) => inner.DeleteDirectory(directory);

    public void SyncDirectory(string directory) => inner.SyncDirectory(directory);

    public IDisposable Lock(string path) => inner.Lock(path);

    public long GetFreeBytes() => inner.GetFreeBytes();
}
