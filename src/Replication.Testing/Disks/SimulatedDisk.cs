using Replication.Hosting;
using Replication.Raft.Determinism;
using Replication.Storage.Files;
using Replication.Testing.Disks;

namespace Replication.Testing.Simulation;

/// <summary>A disk in memory that can lose power, tear and reorder writes, fail, corrupt data and stall. A seed makes
/// it deterministic. Not thread-safe.</summary>
/// <remarks><para>Sectors have 512 bytes. A file's bytes and length become durable when it is synced, and its name when
/// its directory is. <see cref="LosePower(PowerLoss)"/> decides what remains of the rest.</para>
/// <para>No call waits. <see cref="TakeLatency"/> returns the time that calls would have taken. With
/// <see cref="DefersDurability"/>, a sync takes effect only at <see cref="Settle"/>, so a power loss can interrupt
/// it.</para></remarks>
public sealed partial class SimulatedDisk : IFileSystem
{
    private readonly HashSet<string> _locks = new(StringComparer.Ordinal);
    private readonly List<SimulatedContent> _dirty = [];
    private readonly SplitMix64 _stream;
    private readonly WindowsRules? _windows;
    private NameTree _names;
    private List<(SimulatedContent Content, long Position)>? _begunSyncs;
    private long _settled;
    private long _usedBytes;
    private int _process;

    /// <summary>Creates an empty disk.</summary>
    /// <param name="seed">Decides all random choices.</param>
    public SimulatedDisk(ulong seed)
        : this(seed, WindowsRules.AreDefault)
    {
    }

    internal SimulatedDisk(ulong seed, bool hasWindowsRules)
        : this(new SplitMix64(seed), new NameTree(), hasWindowsRules)
    {
    }

    private SimulatedDisk(SplitMix64 stream, NameTree names, bool hasWindowsRules)
    {
        _windows = hasWindowsRules ? new(NamesIn) : null;
        _stream = stream;
        _names = names;
    }

    /// <summary>Gets or sets the capacity in bytes. A value below the used space makes the disk full.</summary>
    /// <value>The default value is 1 TiB.</value>
    public long CapacityBytes { get; set; } = 1L << 40;

    /// <summary>Gets or sets whether a sync is durable only once <see cref="Settle"/> was called for it.</summary>
    public bool DefersDurability { get; set; }

    /// <summary>Gets the sequence number of the last change or sync.</summary>
    public long Position { get; private set; }

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode)
    {
        FilePath.Check(path);
        DirectoryNode directory = DirectoryOf("open", path);
        _windows?.Admit("open", path);
        string name = FilePath.Name(path);
        bool exists = directory.Current.TryGetValue(name, out NameEntry entry);
        if (exists && (mode == FileOpenMode.New || entry.Content is null))
        {
            throw Failure("open", path, entry.Content is null ? "it is a directory" : "it exists already");
        }

        if (!exists)
        {
            if (mode == FileOpenMode.Existing)
            {
                throw Failure("open", path, "there is no such file");
            }

            entry = new NameEntry(new SimulatedContent(), null);
            _names.Change(new NameChange(++Position, directory, name, entry));
        }

        return new SimulatedFile(this, path, entry.Content!, _windows?.Open(path));
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> List(string directory)
    {
        FilePath.Check(directory);
        return _windows?.List(directory) ?? NamesIn(directory);
    }

    /// <inheritdoc/>
    public void CreateDirectory(string directory)
    {
        FilePath.Check(directory);
        if (_names.Find(directory) is not null)
        {
            return;
        }

        CreateDirectory(FilePath.Parent(directory));
        _windows?.Admit("create directory", directory);
        DirectoryNode parent = _names.Find(FilePath.Parent(directory))!;
        if (parent.Current.ContainsKey(FilePath.Name(directory)))
        {
            throw Failure("create directory", directory, "a file has this name");
        }

        _names.Change(new NameChange(
            ++Position, parent, FilePath.Name(directory), new NameEntry(null, new DirectoryNode())));
    }

    /// <inheritdoc/>
    public void Rename(string source, string target)
    {
        FilePath.Check(source);
        FilePath.Check(target);
        DirectoryNode from = DirectoryOf("rename", source);
        if (!from.Current.TryGetValue(FilePath.Name(source), out NameEntry entry) || entry.Content is null)
        {
            throw Failure("rename", source, "there is no such file");
        }

        DirectoryNode to = DirectoryOf("rename", target);
        _windows?.Rename(source, target);
        Forget(to, FilePath.Name(target), entry);
        _names.Change(new NameChange(++Position, to, FilePath.Name(target), entry, from, FilePath.Name(source)));
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        FilePath.Check(path);
        _windows?.Delete(path);
        if (_names.Find(FilePath.Parent(path)) is { } directory
            && directory.Current.ContainsKey(FilePath.Name(path)))
        {
            Forget(directory, FilePath.Name(path), default);
            _names.Change(new NameChange(++Position, directory, FilePath.Name(path)));
        }
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string directory)
    {
        FilePath.Check(directory);
        if (_names.Find(directory) is not { } node)
        {
            return;
        }

        _windows?.DeleteDirectory(directory);
        foreach ((string name, NameEntry entry) in node.Current.ToArray())
        {
            string path = FilePath.Combine(directory, name);
            if (entry.Directory is null)
            {
                Delete(path);
            }
            else
            {
                DeleteDirectory(path);
            }
        }

        Delete(directory);
    }

    /// <inheritdoc/>
    public void SyncDirectory(string directory)
    {
        FilePath.Check(directory);
        DirectoryNode node = _names.Find(directory)
            ?? throw Failure("sync directory", directory, "there is no such directory");
        Position++;
        Spend(Latency.Sync);
        if (Faults.Strikes(DiskFault.SyncErrorReverts, _stream)
            || Faults.Strikes(DiskFault.SyncErrorKeepsPages, _stream))
        {
            // A journal that can't be written is not written later either: the names stay undurable.
            Faults.Count(DiskFault.SyncErrorReverts);
            throw Failure("sync directory", directory, InputOutputError);
        }

        if (DefersDurability)
        {
            _names.Sync(Position, node);
        }
        else
        {
            _names.Sync(node);
        }
    }

    /// <inheritdoc/>
    public IDisposable Lock(string path)
    {
        FilePath.Check(path);
        if (_locks.Contains(path))
        {
            throw new DataDirectoryException(
                $"{path} is locked: another host uses this data directory. Stop it, or use another directory.");
        }

        Open(path, FileOpenMode.ExistingOrNew).Dispose();
        _locks.Add(path);
        return new HeldLock(this, path, _process, _windows?.Open(path, isExclusive: true));
    }

    /// <inheritdoc/>
    public long GetFreeBytes() => Math.Max(0, CapacityBytes - _usedBytes);

    /// <summary>Makes the syncs up to a position durable. See <see cref="DefersDurability"/>.</summary>
    /// <param name="position">A value of <see cref="Position"/>.</param>
    public void Settle(long position)
    {
        if (position > _settled)
        {
            _settled = position;
            _names.Settle(position);
            foreach (SimulatedContent content in _dirty)
            {
                content.Settle(position);
                content.IsListed = content.IsPending;
            }

            _dirty.RemoveAll(content => !content.IsListed);
        }
    }

    /// <summary>Makes the calls of a thread that waits for the disk beside others: its syncs of files are under way
    /// until they are ended, whatever else is written or settled meanwhile.</summary>
    /// <param name="calls">Makes them.</param>
    /// <returns>What ends them: each has then made durable what was written before it began.</returns>
    internal Action BeginSyncs(Action calls)
    {
        List<(SimulatedContent Content, long Position)> begun = _begunSyncs = [];
        calls();
        _begunSyncs = null;
        long position = Position;
        return () =>
        {
            begun.ForEach(sync => sync.Content.SyncUntil(sync.Position));
            Settle(position);
        };
    }

    // Each name counts against the capacity, as if it were a copy.
    bool IFileSystem.TryLink(string source, string target)
    {
        DirectoryNode to = DirectoryOf("link", target);
        NameEntry entry = DirectoryOf("link", source).Current.GetValueOrDefault(FilePath.Name(source));
        if (entry.Content is not { } file || file.Bytes.Length > GetFreeBytes()
            || to.Current.ContainsKey(FilePath.Name(target)))
        {
            return false;
        }

        _usedBytes += file.Bytes.Length;
        _names.Change(new NameChange(++Position, to, FilePath.Name(target), entry));
        return true;
    }

    private static StorageFailedException Failure(string operation, string path, string reason) =>
        new($"Could not {operation} '{path}' on the simulated disk: {reason}.");

    private IReadOnlyList<string> NamesIn(string directory) =>
        _names.Find(directory) is { } node ? [.. node.Current.Keys] : [];

    private DirectoryNode DirectoryOf(string operation, string path) =>
        _names.Find(FilePath.Parent(path)) ?? throw Failure(operation, path, "its directory does not exist");

    private void Forget(DirectoryNode directory, string name, NameEntry successor)
    {
        if (directory.Current.TryGetValue(name, out NameEntry entry) && entry != successor)
        {
            _usedBytes -= entry.Content?.Bytes.Length ?? 0;
        }
    }

    private sealed class HeldLock(SimulatedDisk owner, string path, int process, Action? closed) : IDisposable
    {
        private bool _isReleased;

        public void Dispose()
        {
            if (!_isReleased && owner._process == process)
            {
                owner._locks.Remove(path);
                closed?.Invoke();
            }

            _isReleased = true;
        }
    }
}
