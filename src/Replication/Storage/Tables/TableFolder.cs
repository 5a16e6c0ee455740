using System.Globalization;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Files;

namespace Replication.Storage.Tables;

/// <summary>The directory of one engine's tables. Names them, deletes those that nobody needs, and remembers damage.
/// Thread-safe.</summary>
internal sealed class TableFolder(IFileSystem files, string directory, BlockCache cache, TableSizes sizes)
{
    public const string Extension = ".table";

    private readonly Lock _lock = new();
    private readonly SortedDictionary<long, CachedFile> _known = [];
    private readonly Queue<(CachedFile File, string Path)> _unused = new();
    private StorageCorruptedException? _damage;
    private long _lastNumber;
    private long _readsForWrites;

    /// <summary>Occurs for the first damage, on the thread that found it.</summary>
    public event Action<StorageCorruptedException>? Damaged;

    public IFileSystem Files => files;

    public string Directory => directory;

    public BlockCache Cache => cache;

    public TableSizes Sizes => sizes;

    /// <summary>Gets the first damage that was found in the current generation of files.</summary>
    public StorageCorruptedException? Damage => Volatile.Read(ref _damage);

    /// <summary>Gets how often the whole state was replaced. It is part of each file's name, so that the files of
    /// another replica can keep their numbers.</summary>
    public long Generation { get; private set; }

    public long LastNumber => Volatile.Read(ref _lastNumber);

    public bool HasUnusedFiles => _unused.Count > 0;

    /// <summary>Gets how many blocks were read from files in <see cref="ReadMode.ForWrite"/>.</summary>
    public long ReadsForWrites => Volatile.Read(ref _readsForWrites);

    public void CountReadForWrite() => Interlocked.Increment(ref _readsForWrites);

    public string PathOf(long generation, long number) => FilePath.Combine(
        directory, string.Create(CultureInfo.InvariantCulture, $"{generation}-{number:D8}{Extension}"));

    public long NextNumber()
    {
        lock (_lock)
        {
            return ++_lastNumber;
        }
    }

    /// <summary>Continues with a state whose files have numbers up to <paramref name="lastNumber"/>.</summary>
    public void BeginGeneration(long generation, long lastNumber)
    {
        lock (_lock)
        {
            (Generation, _lastNumber, _damage) = (generation, Math.Max(_lastNumber, lastNumber), null);
        }
    }

    public CachedFile Register()
    {
        lock (_lock)
        {
            CachedFile file = cache.Register();
            _known.Add(file.Id, file);
            return file;
        }
    }

    public StorageCorruptedException Report(long generation, StorageCorruptedException damage)
    {
        lock (_lock)
        {
            if (generation != Generation || _damage is not null)
            {
                return damage;
            }

            _damage = damage;
        }

        Damaged?.Invoke(damage);
        return damage;
    }

    /// <summary>Trusts the current files again, after the damaged one was found intact.</summary>
    public void ForgetDamage()
    {
        lock (_lock)
        {
            _damage = null;
            CloseHandles();
        }
    }

    /// <summary>Has each file opened again by its next read. A deleted file keeps its space while it is open.</summary>
    public void CloseHandles()
    {
        lock (_lock)
        {
            foreach (CachedFile file in _known.Values)
            {
                cache.OpenFiles.Reopen(file);
            }
        }
    }

    /// <summary>Queues a file for deletion, without waiting for the disk. An inline table has no path.</summary>
    public void Discard(CachedFile file, string? path)
    {
        lock (_lock)
        {
            file.Close();
            if (path is null)
            {
                _known.Remove(file.Id);
            }
            else
            {
                _unused.Enqueue((file, path));
            }
        }
    }

    /// <summary>Deletes the discarded files. One that returns after a power loss is deleted at the next start.
    /// </summary>
    public void DeleteUnused()
    {
        while (TakeUnused() is ({ } file, string path))
        {
            cache.OpenFiles.Close(file);
            files.Delete(path);
        }
    }

    public void Close()
    {
        lock (_lock)
        {
            foreach (CachedFile file in _known.Values)
            {
                cache.OpenFiles.Close(file);
            }
        }
    }

    private (CachedFile? File, string? Path) TakeUnused()
    {
        lock (_lock)
        {
            if (_unused.TryDequeue(out (CachedFile File, string Path) unused))
            {
                _known.Remove(unused.File.Id);
            }

            return unused;
        }
    }
}
