using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Scrubbing;

/// <summary>Compares an engine's files with the hashes in its manifest, one file per step. Damage is left in the table
/// folder. Thread-safe.</summary>
internal sealed class Scrubber(ManifestStore store)
{
    private const int ReadBytes = 64 << 10;

    // Its writes can wait, so they must not stop a node whose disk is full.
    private const int MinFreeBytes = 1 << 20;

    private readonly Lock _step = new();
    private ScrubPosition _position;
    private bool _hasCheckedLengths;
    private bool _isStopped;

    private TableFolder Folder => store.Folder;

    private bool HasSpace => Folder.Files.GetFreeBytes() >= MinFreeBytes;

    /// <summary>Continues where the last process stopped, and finds the damage again that it knew of.</summary>
    public void Resume()
    {
        if (store.FileBytes > 0)
        {
            _position = ScrubPosition.Read(Folder);
            VerifyAll(FilesOf(store.Current).Where(table => table.Info.Number == _position.Suspect), reads: true);
        }
    }

    /// <summary>Verifies the next file, and the manifest when a pass begins.</summary>
    /// <returns>The size of that file, and whether the manifest had to be written again.</returns>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    public (int Bytes, bool RewroteManifest) Step()
    {
        lock (_step)
        {
            using PinnedManifest pinned = store.Pin();
            Table[] files = [.. FilesOf(pinned.Manifest).OrderBy(table => table.Info.Number)];
            if (_isStopped || files.Length == 0 || Folder.Damage is not null
                || !(_hasCheckedLengths || VerifyAll(files, reads: false)))
            {
                return default;
            }

            _hasCheckedLengths = true;
            bool rewrote = false;
            Table? next = Array.Find(files, table => table.Info.Number > _position.Verified);
            if (next is null || next.Info.Number > _position.End)
            {
                (next, _position) = (files[0], new ScrubPosition(0, files[^1].Info.Number, 0));
                rewrote = HasSpace && store.Commit(current => IsManifestIntact() ? null : current);
            }

            if (Verify(next, reads: true) != false)
            {
                Save(new ScrubPosition(next.Info.Number, _position.End, 0));
            }

            return (next.Info.Length, rewrote);
        }
    }

    /// <summary>Verifies a manifest that lists no file, and so gets no <see cref="Step"/>. A damaged one is written
    /// again if there is space.</summary>
    /// <returns>Whether it was damaged.</returns>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    public bool CheckManifest()
    {
        lock (_step)
        {
            bool isDamaged = false;
            if (!_isStopped && store.FileBytes == 0 && Folder.Damage is null)
            {
                store.Commit(current =>
                {
                    isDamaged = store.Mark is null && !IsManifestIntact();
                    if (!isDamaged || !HasSpace)
                    {
                        return null;
                    }

                    FilePath.CreateDurableDirectory(Folder.Files, Folder.Directory);
                    return current;
                });
            }

            return isDamaged;
        }
    }

    /// <summary>Tells whether a damaged file is intact again, and no other is missing. Otherwise it notes the file, so
    /// that the next start does not serve from it.</summary>
    /// <exception cref="StorageFailedException">A write failed.</exception>
    public bool Recheck(string path)
    {
        lock (_step)
        {
            if (_isStopped || store.IsStandIn)
            {
                return false;
            }

            using PinnedManifest pinned = store.Pin();
            Table? suspect = FilesOf(pinned.Manifest).FirstOrDefault(table => table.Path == path);
            if (suspect is not null && Verify(suspect, reads: true) != true)
            {
                Save(_position with { Suspect = suspect.Info.Number });
                return false;
            }

            return VerifyAll(FilesOf(pinned.Manifest), reads: false);
        }
    }

    /// <summary>Waits for the running step, and allows no other.</summary>
    public void Stop()
    {
        lock (_step)
        {
            _isStopped = true;
        }
    }

    private static IEnumerable<Table> FilesOf(Manifest manifest) =>
        manifest.AllTables.Where(table => !table.Info.IsInline);

    private static ulong HashOf(IFile file)
    {
        // The page cache may hold a good copy of a bad sector.
        file.DropCache();
        XxHash3 hash = new();
        byte[] buffer = new byte[Math.Min(ReadBytes, file.Length)];
        for (long at = 0; file.Read(at, buffer) is > 0 and int read; at += read)
        {
            hash.Append(buffer.AsSpan(0, read));
        }

        return hash.GetCurrentHashAsUInt64();
    }

    private bool VerifyAll(IEnumerable<Table> tables, bool reads) => tables.All(each => Verify(each, reads) != false);

    // A handle of its own also notices a file that was deleted or replaced while readers keep it open.
    // Null means that the file is inaccessible for now.
    private bool? Verify(Table table, bool reads)
    {
        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using IFile file = Folder.Files.Open(table.Path, FileOpenMode.Existing);
            if (file.Length != table.Info.Length)
            {
                table.Damaged(0, $"the file has {file.Length} bytes instead of {table.Info.Length}");
            }
            else if (reads && HashOf(file) != table.Info.Hash)
            {
                table.Damaged(0, "the file does not match its checksum, which covers all its bytes");
            }
            else
            {
                return true;
            }
        }
        catch (StorageFailedException error) when (FileErrors.IsTemporary(error))
        {
            return null;
        }
        catch (StorageFailedException error)
        {
            table.Unreadable(0, error);
        }
        catch (StorageCorruptedException error)
        {
            table.Undecryptable(error);
        }

        return false;
    }

    private bool IsManifestIntact()
    {
        string path = FilePath.Combine(Folder.Directory, ManifestForm.FileName);
        try
        {
            using FileErrors.Scope scope = FileErrors.FailFast();
            using IFile file = Folder.Files.Open(path, FileOpenMode.Existing);
            file.DropCache();
            _ = AtomicFile.Read(
                Folder.Files, path, ManifestForm.Version, ManifestForm.AdoptingVersion, ManifestForm.PurgingVersion);
            return true;
        }
        catch (ReplicationException error)
        {
            return FileErrors.IsTemporary(error);
        }
    }

    private void Save(ScrubPosition position)
    {
        if (position != _position && HasSpace)
        {
            position.Write(Folder);
        }

        _position = position;
    }
}
