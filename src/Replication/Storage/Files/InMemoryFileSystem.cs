using Replication.Storage.Files;

namespace Replication.Hosting;

/// <summary>A file system in memory that tracks what is durable, for tests. Thread-safe.</summary>
/// <remarks>A file's bytes and length are durable after its sync, and its name after the sync of its directory.
/// <see cref="CrashClone"/> simulates a power loss. Replication.Testing simulates other disk faults.</remarks>
public sealed class InMemoryFileSystem : IFileSystem
{
    // A device serves any thread, so it has a lock; no logic runs under it, and alone on its thread it never waits.
    private readonly Lock _gate = new();
    private readonly Dictionary<string, SortedDictionary<string, Entry>> _current =
        new(StringComparer.Ordinal) { [string.Empty] = NewDirectory() };
    private readonly Dictionary<string, SortedDictionary<string, Entry>> _durable =
        new(StringComparer.Ordinal) { [string.Empty] = NewDirectory() };
    private readonly HashSet<string> _locks = new(StringComparer.Ordinal);
    private readonly WindowsRules? _windows;

    private long? _usedBytes;

    /// <summary>Creates an empty disk.</summary>
    public InMemoryFileSystem()
        : this(WindowsRules.AreDefault)
    {
    }

    internal InMemoryFileSystem(bool hasWindowsRules) => _windows = hasWindowsRules ? new(NamesIn) : null;

    /// <summary>Gets or sets how many bytes the disk holds.</summary>
    /// <value>The default value is 1 TiB.</value>
    public long CapacityBytes { get; set; } = 1L << 40;

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode)
    {
        FilePath.Check(path);
        lock (_gate)
        {
            SortedDictionary<string, Entry> directory = DirectoryOf("open", path);
            _windows?.Admit("open", path);
            bool exists = directory.TryGetValue(FilePath.Name(path), out Entry entry);
            if (exists && mode == FileOpenMode.New)
            {
                throw Failure("open", path, "it exists already");
            }

            if (!exists && mode == FileOpenMode.Existing)
            {
                throw Failure("open", path, "there is no such file");
            }

            if (entry.Content is null)
            {
                if (exists)
                {
                    throw Failure("open", path, "it is a directory");
                }

                entry = new Entry(new InMemoryContent());
                directory.Add(FilePath.Name(path), entry);
            }

            return new OpenFile(this, path, entry.Content!, _windows?.Open(path));
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> List(string directory)
    {
        FilePath.Check(directory);
        lock (_gate)
        {
            return _windows?.List(directory) ?? NamesIn(directory);
        }
    }

    /// <inheritdoc/>
    public void CreateDirectory(string directory)
    {
        FilePath.Check(directory);
        lock (_gate)
        {
            CreateDirectoryLocked(directory);
        }
    }

    /// <inheritdoc/>
    public void Rename(string source, string target)
    {
        FilePath.Check(source);
        FilePath.Check(target);
        lock (_gate)
        {
            SortedDictionary<string, Entry> from = DirectoryOf("rename", source);
            if (!from.TryGetValue(FilePath.Name(source), out Entry entry) || entry.Content is null)
            {
                throw Failure("rename", source, "there is no such file");
            }

            SortedDictionary<string, Entry> to = DirectoryOf("rename", target);
            _windows?.Rename(source, target);
            from.Remove(FilePath.Name(source));
            Forget(to.GetValueOrDefault(FilePath.Name(target)));
            to[FilePath.Name(target)] = entry;
        }
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        FilePath.Check(path);
        lock (_gate)
        {
            if (_current.TryGetValue(FilePath.Parent(path), out SortedDictionary<string, Entry>? entries))
            {
                _windows?.Delete(path);
                entries.Remove(FilePath.Name(path), out Entry entry);
                Forget(entry);
            }
        }
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string directory)
    {
        FilePath.Check(directory);
        lock (_gate)
        {
            _windows?.DeleteDirectory(directory);
            DeleteDirectoryLocked(directory);
        }
    }

    /// <inheritdoc/>
    public void SyncDirectory(string directory)
    {
        FilePath.Check(directory);
        lock (_gate)
        {
            if (!_current.TryGetValue(directory, out SortedDictionary<string, Entry>? entries))
            {
                throw Failure("sync directory", directory, "there is no such directory");
            }

            _durable[directory] = new SortedDictionary<string, Entry>(entries, StringComparer.Ordinal);
        }
    }

    /// <inheritdoc/>
    public IDisposable Lock(string path)
    {
        FilePath.Check(path);
        lock (_gate)
        {
            if (_locks.Contains(path))
            {
                throw new DataDirectoryException(
                    $"{path} is locked: another host uses this data directory. Stop it, or use another directory.");
            }

            Open(path, FileOpenMode.ExistingOrNew).Dispose();
            _locks.Add(path);
            return new HeldLock(this, path, _windows?.Open(path, isExclusive: true));
        }
    }

    /// <inheritdoc/>
    public long GetFreeBytes()
    {
        lock (_gate)
        {
            return CapacityBytes - UsedBytes();
        }
    }

    long IFileSystem.GetTotalBytes() => CapacityBytes;

    /// <summary>Copies only what was synced, as the worst power loss would leave it. The copy has no locks, and this
    /// file system is unchanged.</summary>
    public InMemoryFileSystem CrashClone()
    {
        lock (_gate)
        {
            var clone = new InMemoryFileSystem(_windows is not null) { CapacityBytes = CapacityBytes };
            var survivors = new Dictionary<InMemoryContent, InMemoryContent>();
            CloneDirectory(clone, string.Empty, survivors);
            return clone;
        }
    }

    // Each name counts against the capacity, as if it were a copy.
    bool IFileSystem.TryLink(string source, string target)
    {
        lock (_gate)
        {
            if (DirectoryOf("link", source).GetValueOrDefault(FilePath.Name(source)) is not { Content: { } file } entry
                || UsedBytes() + file.Length > CapacityBytes
                || !DirectoryOf("link", target).TryAdd(FilePath.Name(target), entry))
            {
                return false;
            }

            _usedBytes += file.Length;
            return true;
        }
    }

    private static SortedDictionary<string, Entry> NewDirectory() => new(StringComparer.Ordinal);

    private static StorageFailedException Failure(string operation, string path, string reason) =>
        new($"Could not {operation} '{path}' on the disk in memory: {reason}.");

    private IReadOnlyList<string> NamesIn(string directory) =>
        _current.TryGetValue(directory, out SortedDictionary<string, Entry>? entries) ? [.. entries.Keys] : [];

    private void CloneDirectory(
        InMemoryFileSystem clone,
        string directory,
        Dictionary<InMemoryContent, InMemoryContent> survivors)
    {
        if (!_durable.TryGetValue(directory, out SortedDictionary<string, Entry>? entries))
        {
            return;
        }

        foreach ((string name, Entry entry) in entries)
        {
            string path = FilePath.Combine(directory, name);
            if (entry.Content is null)
            {
                clone.CreateDirectoryLocked(path);
                CloneDirectory(clone, path, survivors);
                continue;
            }

            if (!survivors.TryGetValue(entry.Content, out InMemoryContent? survivor))
            {
                survivor = entry.Content.AfterPowerLoss();
                survivors.Add(entry.Content, survivor);
            }

            clone._current[directory][name] = new Entry(survivor);
        }

        clone._durable[directory] = new SortedDictionary<string, Entry>(
            clone._current[directory], StringComparer.Ordinal);
    }

    private void CreateDirectoryLocked(string directory)
    {
        if (_current.ContainsKey(directory))
        {
            return;
        }

        CreateDirectoryLocked(FilePath.Parent(directory));
        _windows?.Admit("create directory", directory);
        if (!_current[FilePath.Parent(directory)].TryAdd(FilePath.Name(directory), default))
        {
            throw Failure("create directory", directory, "a file has this name");
        }

        // What a deleted one of this name held is none of it.
        _durable.Remove(directory);
        _current.Add(directory, NewDirectory());
    }

    private void DeleteDirectoryLocked(string directory)
    {
        if (_current.TryGetValue(directory, out SortedDictionary<string, Entry>? entries))
        {
            foreach ((string name, Entry entry) in entries.ToArray())
            {
                Forget(entry);
                DeleteDirectoryLocked(FilePath.Combine(directory, name));
            }

            _current.Remove(directory);
            _current[FilePath.Parent(directory)].Remove(FilePath.Name(directory));
        }
    }

    private SortedDictionary<string, Entry> DirectoryOf(string operation, string path) =>
        _current.TryGetValue(FilePath.Parent(path), out SortedDictionary<string, Entry>? entries)
            ? entries
            : throw Failure(operation, path, "its directory does not exist");

    private long UsedBytes() =>
        _usedBytes ??= _current.Values.SelectMany(d => d.Values).Sum(e => (long)(e.Content?.Length ?? 0));

    private void Forget(Entry entry) => _usedBytes -= entry.Content?.Length ?? 0;

    private void CheckRoom(string operation, string path, InMemoryContent content, long newLength)
    {
        long growth = newLength - content.Length;
        if (growth > 0 && UsedBytes() + growth > CapacityBytes)
        {
            throw Failure(operation, path,
                $"the disk of {CapacityBytes} bytes is full. Free some space, then start the node again");
        }

        _usedBytes += growth;
    }

    /// <summary>A name in a directory: a file, or a directory if there is no content.</summary>
    private readonly record struct Entry(InMemoryContent? Content);

    private sealed class HeldLock(InMemoryFileSystem owner, string path, Action? closed) : IDisposable
    {
        private bool _isReleased;

        public void Dispose()
        {
            lock (owner._gate)
            {
                // Released once: the next holder's lock is not ours to end.
                if (!_isReleased)
                {
                    _isReleased = true;
                    owner._locks.Remove(path);
                    closed?.Invoke();
                }
            }
        }
    }

    private sealed class OpenFile(InMemoryFileSystem owner, string path, InMemoryContent content, Action? closed)
        : IFile
    {
        private bool _disposed;

        public long Length
        {
            get
            {
                lock (owner._gate)
                {
                    return content.Length;
                }
            }
        }

        public int Read(long offset, Span<byte> destination)
        {
            ArgumentOutOfRangeException.ThrowIfNegative(offset);
            lock (owner._gate)
            {
                ObjectDisposedException.ThrowIf(_disposed, this);
                return content.Read(offset, destination);
            }
        }

        public void Write(long offset, ReadOnlySpan<byte> source)
        {
            ArgumentOutOfRangeException.ThrowIfNegative(offset);
            lock (owner._gate)
            {
                ObjectDisposedException.ThrowIf(_disposed, this);
                owner.CheckRoom("write", path, content, Math.Max(content.Length, offset + source.Length));
                content.Write(offset, source);
            }
        }

        public void Sync()
        {
            lock (owner._gate)
            {
                ObjectDisposedException.ThrowIf(_disposed, this);
                content.Sync();
            }
        }

        public void DropCache()
        {
        }

        public void SetLength(long length)
        {
            ArgumentOutOfRangeException.ThrowIfNegative(length);
            lock (owner._gate)
            {
                ObjectDisposedException.ThrowIf(_disposed, this);
                owner.CheckRoom("set the length of", path, content, length);
                content.SetLength(length);
            }
        }

        public void Dispose()
        {
            lock (owner._gate)
            {
                if (!_disposed)
                {
                    _disposed = true;
                    closed?.Invoke();
                }
            }
        }
    }
}
