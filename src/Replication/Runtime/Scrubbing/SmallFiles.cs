using System.Collections.Concurrent;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Runtime.Scrubbing;

/// <summary>Keeps a copy of each small file that a start reads, to write it again if it is damaged. Thread-safe.
/// </summary>
/// <remarks>Their owners replace these files only by a rename, which <see cref="NodeFiles"/> passes here.</remarks>
internal sealed class SmallFiles
{
    private const string CopyEnding = ".scrub" + FilePath.TemporaryEnding;
    private const int MinFreeBytes = 1 << 20;

    private readonly ConcurrentDictionary<string, byte[]> _copies = new();
    private readonly Lock _names = new();
    private readonly IFileSystem _files;

    /// <summary>Reads the files of a node that is starting.</summary>
    public SmallFiles(IFileSystem files)
    {
        _files = files;
        foreach (string folder in (string[])["", DirectoryLayout.Catalog])
        {
            foreach (string path in files.List(folder).Select(name => FilePath.Combine(folder, name)))
            {
                if (Covers(path))
                {
                    _copies[path] = Read(path);
                }
                else if (path.EndsWith(CopyEnding, StringComparison.Ordinal))
                {
                    files.Delete(path);
                }
            }
        }
    }

    public IEnumerable<string> Paths => _copies.Keys;

    public static bool Covers(string path) =>
        path is IdentityFile.Name or IdentityFile.PeersName or KeyRing.FileName or GroupKindsFile.Name or ClockFile.Name
            or CatalogVote.FileName or EpochFloors.FileName or FoundingLevel.FileName or SavedRecord.FileName
            or RecoveryFile.Name or RecoveryFile.CutsName or DeclaredLoss.FileName
        || (FilePath.Parent(path) == DirectoryLayout.Catalog && DirectoryLayout.IsGroupId(FilePath.Name(path)));

    /// <summary>Runs the rename of a source to a covered path, or without a source its deletion.</summary>
    public void Change(string path, string? source, Action change)
    {
        byte[]? content = source is null ? null : Read(source);
        lock (_names)
        {
            // After a failure, either version may be on disk.
            _copies.TryRemove(path, out _);
            change();
            if (content is not null)
            {
                _copies[path] = content;
            }
        }
    }

    /// <summary>Compares a file with its copy.</summary>
    public bool IsDamaged(string path)
    {
        if (!_copies.TryGetValue(path, out byte[]? copy))
        {
            return false;
        }

        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using IFile file = _files.Open(path, FileOpenMode.Existing);
            file.DropCache();
            byte[] found = new byte[copy.Length + 1];
            return !found.AsSpan(0, file.Read(0, found)).SequenceEqual(copy) && IsCurrent(path, copy);
        }
        catch (StorageFailedException error)
        {
            return FileErrors.IsDamage(error) && IsCurrent(path, copy);
        }
    }

    /// <summary>Replaces a file with its copy, unless the disk is full or its owner replaces it first.</summary>
    public void Rewrite(string path)
    {
        if (!_copies.TryGetValue(path, out byte[]? copy) || _files.GetFreeBytes() < copy.Length + MinFreeBytes)
        {
            return;
        }

        (string folder, string temporary) = (FilePath.Parent(path), path + CopyEnding);
        if (folder.Length > 0)
        {
            FilePath.CreateDurableDirectory(_files, folder);
        }

        using (IFile file = _files.Open(temporary, FileOpenMode.New))
        {
            file.Write(0, copy);
            file.Sync();
        }

        lock (_names)
        {
            if (IsCurrent(path, copy))
            {
                _files.Rename(temporary, path);

                // The rename has read the content back from a disk that is suspect.
                _copies[path] = copy;
            }
        }

        _files.Delete(temporary);
        _files.SyncDirectory(folder);
    }

    private bool IsCurrent(string path, byte[] copy) => ReferenceEquals(_copies.GetValueOrDefault(path), copy);

    private byte[] Read(string path)
    {
        using IFile file = _files.Open(path, FileOpenMode.Existing);
        byte[] content = new byte[file.Length];
        file.Read(0, content);
        return content;
    }
}
