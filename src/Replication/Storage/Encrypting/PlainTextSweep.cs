using Replication.Errors;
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
    private const string CopyEnding = ".encrypting" + AtomicFile.TemporaryEnding;
    private const int StepsPerSync = 16;
    private const int MinFreeBytes = 1 << 20;

    private volatile bool _needsPass = true;
    private string? _obstacle;

    /// <summary>Gets why the last pass left a plain file; null if it left none.</summary>
    public string? Problem { get; private set; }

    /// <summary>Works in small steps, and ends when no plain text remains.</summary>
    /// <returns>After each step, whether it has to wait for something before the next.</returns>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    public IEnumerable<bool> Run()
    {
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
            using PlainFile? plain = isTop ? null : OpenPlain(path, out isFolder);
            foreach (bool waits in isFolder ? Sweep(path) : plain is null ? [false] : Rewrite(plain, path))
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

    private IEnumerable<bool> Rewrite(PlainFile plain, string path)
    {
        long length = plain.Length;
        long done = 0;
        using (IFile? copy = HasSpace(path, length) ? CreateCopy(plain, path) : null)
        {
            byte[] buffer = new byte[copy is null ? 0 : Math.Min(stepBytes, length)];
            while (copy is not null && done < length && HasSpace(path, length - done)
                && Read(plain, path, done, buffer) is > 0 and int read)
            {
                copy.Write(done, buffer.AsSpan(0, read));
                done += read;
                if (done == length || done / stepBytes % StepsPerSync == 0)
                {
                    copy.Sync();
                }

                yield return false;
            }
        }

        lock (files.Names)
        {
            // The engine may have replaced or deleted the file meanwhile.
            if (done == length && plain.Path == path)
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

    private IFile? CreateCopy(PlainFile plain, string path)
    {
        lock (files.Names)
        {
            if (plain.Path != path)
            {
                return null;
            }

            files.Delete(path + CopyEnding);
            return files.Open(path + CopyEnding, FileOpenMode.New);
        }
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
