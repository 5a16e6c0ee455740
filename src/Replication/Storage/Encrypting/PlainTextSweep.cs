using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;

namespace Replication.Storage.Encrypting;

/// <summary>Replaces the plain files of a running node with encrypted copies, waits for the WAL to drop its plain
/// segments, and then records that no plain text remains.</summary>
/// <remarks>Plain files never change and no new ones appear, so one complete pass suffices unless one is renamed
/// behind it. Files tell themselves whether they are encrypted, so a crash leaves no progress to recover.</remarks>
internal sealed class PlainTextSweep(EncryptedFileSystem files, long reserveBytes, int stepBytes = 1 << 20)
{
    private const string CopyEnding = ".encrypting" + FilePath.TemporaryEnding;
    private const int StepsPerSync = 16;
    private const int MinFreeBytes = 1 << 20;

    private volatile bool _needsPass = true;
    private string? _obstacle;
    private SweptFile? _current;

    /// <summary>Gets why the last pass left a plain file; null if it left none.</summary>
    public string? Problem { get; private set; }

    /// <summary>Works in small steps, and ends when no plain text remains.</summary>
    /// <returns>After each step, whether it has to wait for something before the next.</returns>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    public IEnumerable<bool> Run()
    {
        files.Changing = NoteChange;
        files.Renamed = NoteRename;
        while (NeedsPass())
        {
            (_needsPass, _obstacle) = (false, null);
            foreach (bool waits in Sweep(DirectoryLayout.Snapshots).Concat(Sweep(DirectoryLayout.Groups)))
            {
                yield return waits;
            }

            Problem = _obstacle;
            yield return _needsPass;
        }

        while (HasPlainSegments() || files.GetFreeBytes() < MinFreeBytes)
        {
            yield return true;
        }

        files.SyncDirectory(DirectoryLayout.Log);
        files.Keys.Update(state => state with { HasPlainText = false });
    }

    private bool NeedsPass()
    {
        lock (files.Names)
        {
            return _needsPass;
        }
    }

    private void NoteRename(string path)
    {
        using PlainFile? moved = OpenPlain(path, out _);
        _needsPass = moved is not null || _needsPass;
    }

    private bool HasPlainSegments() => files.List(DirectoryLayout.Log).Any(
        name => SegmentFiles.TryParse(name, out long segment) && segment < files.Keys.State.FirstSegment);

    private IEnumerable<bool> Sweep(string folder)
    {
        IReadOnlyList<string> names;
        lock (files.Names)
        {
            names = files.List(folder);
        }

        bool isTop = FilePath.Parent(folder).Length == 0;
        foreach (string name in names.Where(name => !isTop || DirectoryLayout.IsGroupId(name)))
        {
            string path = FilePath.Combine(folder, name);
            if (name.EndsWith(CopyEnding, StringComparison.Ordinal))
            {
                Discard(path);
                continue;
            }

            bool isFolder = isTop;
            using SweptFile? plain = isTop ? null : Begin(path, out isFolder);
            foreach (bool waits in isFolder ? Sweep(path) : plain is null ? [false] : Rewrite(plain))
            {
                yield return waits;
            }
        }

        // A power loss must not bring back a plain file that was replaced or deleted.
        lock (files.Names)
        {
            if (Exists(folder))
            {
                files.SyncDirectory(folder);
            }
        }
    }

    private SweptFile? Begin(string path, out bool isFolder)
    {
        lock (files.Names)
        {
            return _current = OpenPlain(path, out isFolder) is { } plain ? new(plain, path, files.Names) : null;
        }
    }

    // Windows neither replaces an open file nor deletes its folder. The change would wait for the sweep to close it,
    // and the sweep for the lock that the change holds.
    private void NoteChange(string from, string? to)
    {
        if (_current is { Path: var path }
            && (path == from || path == to || path.StartsWith(from + "/", StringComparison.Ordinal)))
        {
            _current.Dispose();
        }
    }

    private IEnumerable<bool> Rewrite(SweptFile file)
    {
        (string path, long length) = (file.Path, file.Length);
        long done = 0;
        bool hasCopy = HasSpace(path, length) && CreateCopy(file);
        byte[] buffer = new byte[hasCopy ? Math.Min(stepBytes, length) : 0];
        while (hasCopy && done < length && HasSpace(path, length - done)
            && file.Run(() => CopyPart(file, done, buffer)) is > 0 and int read)
        {
            done += read;
            yield return false;
        }

        lock (files.Names)
        {
            // The engine may have replaced or deleted the file meanwhile.
            bool isWhole = hasCopy && done == length && !file.IsClosed;
            file.Dispose();
            if (isWhole)
            {
                files.Replace(path, path + CopyEnding);
            }
            else
            {
                _needsPass = true;
                Discard(path + CopyEnding);
            }
        }
    }

    private bool CreateCopy(SweptFile file)
    {
        lock (files.Names)
        {
            if (!file.IsClosed)
            {
                files.Delete(file.Path + CopyEnding);
                file.Copy = files.Open(file.Path + CopyEnding, FileOpenMode.New);
            }

            return !file.IsClosed;
        }
    }

    private int CopyPart(SweptFile file, long offset, byte[] buffer)
    {
        int read = Read(file.Plain, file.Path, offset, buffer);
        if (read > 0)
        {
            file.Copy!.Write(offset, buffer.AsSpan(0, read));
            if (offset + read == file.Length || (offset + read) / stepBytes % StepsPerSync == 0)
            {
                file.Copy.Sync();
            }
        }

        return read;
    }

    private void Discard(string copy)
    {
        lock (files.Names)
        {
            if (Exists(copy))
            {
                files.Delete(copy);
            }
        }
    }

    private PlainFile? OpenPlain(string path, out bool isFolder)
    {
        lock (files.Names)
        {
            isFolder = false;
            try
            {
                IFile file = files.Open(path, FileOpenMode.Existing);
                (file as EncryptedFile)?.Dispose();
                return file as PlainFile;
            }
            catch (StorageFailedException error)
            {
                bool exists = Exists(path);
                isFolder = exists && IsFolder(path);
                if (exists && !isFolder)
                {
                    Postpone(path, error.Message);
                }

                return null;
            }
        }
    }

    private int Read(PlainFile plain, string path, long offset, byte[] buffer)
    {
        try
        {
            return plain.Read(offset, buffer);
        }
        catch (StorageFailedException error)
        {
            Postpone(path, error.Message);
            return 0;
        }
    }

    private bool HasSpace(string path, long bytes)
    {
        long needed = bytes + (bytes / 128) + EncryptedFile.StoredPageBytes;
        bool hasSpace = files.GetFreeBytes() - needed >= reserveBytes;
        if (!hasSpace)
        {
            Postpone(path, $"Its copy needs {(needed >> 20) + 1} MiB above the disk reserve. Add space.");
        }

        return hasSpace;
    }

    private void Postpone(string path, string reason) =>
        (_needsPass, _obstacle) = (true, $"Cannot encrypt {path}. {reason}");

    private bool Exists(string path) => files.List(FilePath.Parent(path)).Contains(FilePath.Name(path));

    // IFileSystem has no other way to tell an empty folder from an unreadable file.
    private bool IsFolder(string existing)
    {
        try
        {
            files.CreateDirectory(existing);
            return true;
        }
        catch (StorageFailedException)
        {
            return false;
        }
    }
}
