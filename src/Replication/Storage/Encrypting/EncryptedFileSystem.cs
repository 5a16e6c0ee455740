using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Storage.Payloads;

namespace Replication.Storage.Encrypting;

/// <summary>Encrypts the files in the groups' folders, and payload files. Callers see plain bytes and lengths, so
/// hashes and shipped files are the same on every node. <see cref="EncryptedRecordLog"/> covers the WAL; no other file
/// holds users' data.</summary>
internal sealed class EncryptedFileSystem(IFileSystem stored, KeyRing keys) : IFileSystem
{
    private readonly List<PlainFile> _plainHandles = [];

    public IFileSystem Stored => stored;

    public KeyRing Keys => keys;

    /// <summary>Gets the lock under which names change while plain text remains.</summary>
    public Lock Names { get; } = new();

    /// <summary>Gets or sets what is told the path and any new path before a rename or deletion, under
    /// <see cref="Names"/>.</summary>
    public Action<string, string?>? Changing { get; set; }

    /// <summary>Gets or sets what is told the new path of each renamed file, under <see cref="Names"/>.</summary>
    public Action<string>? Renamed { get; set; }

    public IFile Open(string path, FileOpenMode mode)
    {
        if (!Covers(path))
        {
            return stored.Open(path, mode);
        }

        if (!keys.State.HasPlainText || mode == FileOpenMode.New)
        {
            return new EncryptedFile(stored.Open(path, mode), path, keys);
        }

        lock (Names)
        {
            IFile file = OpenEither(path, mode);
            if (file is EncryptedFile)
            {
                return file;
            }

            _plainHandles.Add(new PlainFile(file, path, Closed));
            return _plainHandles[^1];
        }
    }

    public void Rename(string source, string target) => ChangeName(source, target, () => stored.Rename(source, target));

    public void Delete(string path) => ChangeName(path, null, () => stored.Delete(path));

    public void DeleteDirectory(string directory) =>
        ChangeName(directory, null, () => stored.DeleteDirectory(directory));

    public IReadOnlyList<string> List(string directory) => stored.List(directory);

    public void CreateDirectory(string directory) => stored.CreateDirectory(directory);

    public void SyncDirectory(string directory) => stored.SyncDirectory(directory);

    IDisposable IFileSystem.Lock(string path) => stored.Lock(path);

    public long GetFreeBytes() => stored.GetFreeBytes();

    long IFileSystem.GetTotalBytes() => stored.GetTotalBytes();

    // Only files of this process are linked, and those are never plain.
    bool IFileSystem.TryLink(string source, string target) => stored.TryLink(source, target);

    /// <summary>Puts a durable, encrypted copy in place of a plain file. Call it under <see cref="Names"/>.</summary>
    public void Replace(string path, string copy) => PlainFile.Reopen(
        _plainHandles.FindAll(handle => handle.Path == path),
        () => stored.Rename(copy, path),
        () => OpenEither(path, FileOpenMode.Existing));

    private static bool Covers(string path) =>
        IsWithin(path, DirectoryLayout.Groups) || IsWithin(path, DirectoryLayout.Snapshots) || PayloadName.IsOne(path);

    private static bool IsWithin(string? path, string folder) =>
        path is not null && path.StartsWith(folder + "/", StringComparison.Ordinal);

    private IFile OpenEither(string path, FileOpenMode mode)
    {
        IFile file = stored.Open(path, mode);
        try
        {
            return EncryptedFile.IsPlain(file) ? file : new EncryptedFile(file, path, keys);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private void ChangeName(string from, string? to, Action change)
    {
        if (!keys.State.HasPlainText || !Covers(from))
        {
            change();
            return;
        }

        lock (Names)
        {
            Changing?.Invoke(from, to);
            change();
            foreach (PlainFile handle in _plainHandles)
            {
                handle.Path = handle.Path == from ? to
                    : handle.Path == to || IsWithin(handle.Path, from) ? null
                    : handle.Path;
            }

            if (to is not null)
            {
                Renamed?.Invoke(to);
            }
        }
    }

    private void Closed(PlainFile handle)
    {
        lock (Names)
        {
            _plainHandles.Remove(handle);
        }
    }
}
