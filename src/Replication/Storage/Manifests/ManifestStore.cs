using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Replication.Errors;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Shipping;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Holds an engine's durable manifest, and replaces it. Thread-safe. Only background work commits, so
/// neither readers nor the executor wait for its lock.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Releasing the durable manifest would discard its files.")]
internal sealed class ManifestStore
{
    private readonly Lock _commit = new();
    private readonly Lock _pins = new();

    // The PurgedIndex of each replaced manifest that is still pinned.
    private readonly List<long> _oldPins = [];
    private volatile PinnedManifest _current;
    private Exception? _failure;
    private volatile string[]? _orphans;
    private volatile DropMark? _mark;
    private long _orphanBytes;
    private int _contentBytes;
    private long _writtenBytes;

    private ManifestStore(TableFolder folder, Manifest manifest)
    {
        Folder = folder;
        folder.BeginGeneration(manifest.Generation, manifest.LastNumber);
        _current = new PinnedManifest(this, manifest);
    }

    public TableFolder Folder { get; }

    /// <summary>Gets the durable manifest. Use <see cref="Pin"/> to read its tables.</summary>
    public Manifest Current => _current.Manifest;

    public int TopRuns => _current.TopRuns;

    public long FileBytes => _current.FileBytes;

    /// <summary>Gets the size of all files committed since the start.</summary>
    public long WrittenBytes => Volatile.Read(ref _writtenBytes);

    /// <summary>Gets whether a reader or transfer still holds a replaced manifest.</summary>
    public bool HasOldPins => _oldPins.Count > 0;

    /// <summary>Gets whether an empty state stands in for a damaged manifest.</summary>
    public bool IsStandIn => _orphans is not null;

    /// <summary>Gets the mark that is on disk in place of the manifest, if the tables were dropped.</summary>
    public DropMark? Mark => _mark;

    /// <summary>Gets the space that <see cref="Drop"/> would free.</summary>
    public long DroppableBytes => _mark is not null ? 0 : IsStandIn ? _orphanBytes : FileBytes;

    /// <summary>Reads the manifest of a directory, and changes nothing.</summary>
    /// <returns>Null if the directory has no state of this engine.</returns>
    /// <exception cref="StorageCorruptedException">It is damaged or lost.</exception>
    public static Manifest? Read(TableFolder folder)
    {
        IReadOnlyList<string> names = folder.Files.List(folder.Directory);
        if (names.Contains(ManifestForm.FileName))
        {
            byte[] content = AtomicFile.Read(folder.Files, PathIn(folder), out int version, ManifestForm.Versions);
            return version == DropMark.Version ? throw DropMark.ErrorOf(folder) : ManifestForm.Read(content, folder);
        }

        return !names.Any(IsTable) ? null
            : throw new StorageCorruptedException(
                PathIn(folder), 0, $"the manifest is missing. {StorageCorruptedException.WhatToDo}");
    }

    /// <summary>Opens or creates a state, and deletes the tables that it does not list. It reads no table. A missing
    /// one is recorded as <see cref="TableFolder.Damage"/>.</summary>
    public static ManifestStore Open(TableFolder folder)
    {
        IFileSystem files = folder.Files;
        if (Read(folder) is not { } manifest)
        {
            manifest = new Manifest();
            FilePath.CreateDurableDirectory(files, folder.Directory);
            AtomicFile.Write(files, PathIn(folder), ManifestForm.Version, ManifestForm.Write(manifest).Span);
            return new ManifestStore(folder, manifest);
        }

        // The last process may have been killed between the rename and its sync.
        files.SyncDirectory(folder.Directory);
        ManifestStore store = new(folder, manifest);
        IReadOnlyList<string> names = files.List(folder.Directory);
        SortedSet<string> unlisted = new(names.Where(IsTable), StringComparer.Ordinal);
        foreach (Table table in manifest.AllTables.Where(table => !table.Info.IsInline))
        {
            if (!unlisted.Remove(FilePath.Name(table.Path)))
            {
                table.Damaged(0, "the file is missing");
            }
        }

        StagedFiles.UndoInstall(folder, names, unlisted);
        foreach (string name in unlisted)
        {
            files.Delete(FilePath.Combine(folder.Directory, name));
        }

        return store;
    }

    /// <summary>As <see cref="Open"/>, but a damaged manifest gives an empty state with that damage. All files stay
    /// until another state is installed.</summary>
    public static ManifestStore OpenOrStandIn(TableFolder folder)
    {
        try
        {
            return Open(folder);
        }
        catch (StorageCorruptedException)
        {
            if (DropMark.Read(folder) is { } mark)
            {
                return OpenDropped(folder, mark);
            }

            string[] names = [.. folder.Files.List(folder.Directory).Where(IsTable)];
            long generation = names.Select(GenerationOf).Append(0).Max();
            ManifestStore store = new(folder, new Manifest { Generation = generation })
            {
                _orphans = names,
                _orphanBytes = names.Sum(name => LengthOf(folder, name)),
            };
            store.ReportLost();
            return store;
        }

        static long GenerationOf(string name) =>
            long.TryParse(name.Split('-')[0], CultureInfo.InvariantCulture, out long number) ? number : 0;
    }

    /// <summary>Records as damage that this is not the state that was last committed.</summary>
    public void ReportLost() =>
        Folder.Report(Folder.Generation, new(PathIn(Folder), 0, "the manifest is damaged or missing."));

    /// <summary>Durably replaces the manifest by a mark, and then deletes all tables, even pinned ones. The replica
    /// must be out of service. Only an installation can commit afterwards.</summary>
    public void Drop()
    {
        lock (_commit)
        {
            DropMark mark = new(Current.Generation, Current.Id.Index);
            mark.Write(Folder);
            _mark = mark;
            DeleteTables(Folder);
        }
    }

    public PinnedManifest Pin()
    {
        while (true)
        {
            PinnedManifest current = _current;
            if (current.TryRetain())
            {
                return current;
            }
        }
    }

    /// <summary>Makes a change durable. The contents of its new files must be durable already.</summary>
    /// <param name="edit">Makes the next manifest from the current one, or returns null to change nothing.</param>
    /// <returns>Whether something changed.</returns>
    /// <exception cref="StorageFailedException">Either manifest may be durable, so no further commit is made and
    /// the files of both stay.</exception>
    public bool Commit(Func<Manifest, Manifest?> edit)
    {
        lock (_commit)
        {
            if (_failure is not null)
            {
                throw new StorageFailedException($"Writing {PathIn(Folder)} failed: {_failure.Message}", _failure);
            }

            PinnedManifest before = _current;
            if (edit(before.Manifest) is not { } next || next.Generation == _mark?.Generation)
            {
                return false;
            }

            Dictionary<long, long> uses = next.ValueUses();
            next = next with
            {
                LastNumber = Math.Max(next.LastNumber, Folder.LastNumber),
                ValueFiles = Array.FindAll(next.ValueFiles, file => uses.ContainsKey(file.Info.Number)),
            };
            Invariant.Check(next.ValueFiles.Length == uses.Count, "a manifest lists every value file in use");
            Write(next);
            if (next.Generation != before.Manifest.Generation)
            {
                Folder.BeginGeneration(next.Generation, next.LastNumber);
                Array.ForEach(
                    _orphans ?? [],
                    name => Folder.Discard(Folder.Register(), FilePath.Combine(Folder.Directory, name)));
                _orphans = null;
                _mark = null;
            }

            lock (_pins)
            {
                _oldPins.Add(before.Manifest.PurgedIndex);
            }

            _current = new PinnedManifest(this, next);
            before.Dispose();
            return true;
        }
    }

    public void Unpinned(Manifest replaced)
    {
        lock (_pins)
        {
            _oldPins.Remove(replaced.PurgedIndex);
        }
    }

    /// <summary>Tells whether a reader or transfer still holds files from before the end of a purge.</summary>
    public bool HasPinsBefore(long purgeIndex)
    {
        lock (_pins)
        {
            return _oldPins.Exists(purged => purged < purgeIndex);
        }
    }

    private static string PathIn(TableFolder folder) => FilePath.Combine(folder.Directory, ManifestForm.FileName);

    private static bool IsTable(string name) => name.EndsWith(TableFolder.Extension, StringComparison.Ordinal);

    private static ManifestStore OpenDropped(TableFolder folder, DropMark mark)
    {
        // The last process may have been killed before the mark was synced, or within the installation.
        folder.Files.SyncDirectory(folder.Directory);
        IReadOnlyList<string> names = folder.Files.List(folder.Directory);
        StagedFiles.UndoInstall(folder, names, new(names.Where(IsTable), StringComparer.Ordinal));
        DeleteTables(folder);
        ManifestStore store = new(folder, new Manifest { Generation = mark.Generation }) { _mark = mark };
        folder.Report(mark.Generation, DropMark.ErrorOf(folder));
        return store;
    }

    private static void DeleteTables(TableFolder folder)
    {
        foreach (string name in folder.Files.List(folder.Directory).Where(IsTable))
        {
            folder.Files.Delete(FilePath.Combine(folder.Directory, name));
        }

        folder.CloseHandles();
        folder.Files.SyncDirectory(folder.Directory);
    }

    private static long LengthOf(TableFolder folder, string name)
    {
        try
        {
            using IFile file = folder.Files.Open(FilePath.Combine(folder.Directory, name), FileOpenMode.Existing);
            return file.Length;
        }
        catch (ReplicationException error) when (error is StorageFailedException or StorageCorruptedException)
        {
            return 0;
        }
    }

    private void Write(Manifest next)
    {
        long newBytes = next.Lists.SelectMany(tables => Array.FindAll(tables, table => !table.WasListed))
            .Sum(table => (long)table.FileBytes);
        ReadOnlyMemory<byte> content = ManifestForm.Write(next, expectedBytes: _contentBytes + (_contentBytes / 16));
        _contentBytes = content.Length;
        try
        {
            if (newBytes > 0)
            {
                Folder.Files.SyncDirectory(Folder.Directory);
            }

            AtomicFile.Write(Folder.Files, PathIn(Folder), ManifestForm.VersionOf(next), content.Span);
            Interlocked.Add(ref _writtenBytes, newBytes + content.Length);
        }
        catch (Exception error)
        {
            _failure = error;
            throw;
        }
    }
}
