using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>The owner's account of the value log: which records wait to be written, which are needed, and whose
/// values are in memory.</summary>
/// <remarks>
/// For each key, records lie in the log in the order of their versions: only a newest version is ever copied forward,
/// and copies are
/// written before anything applied since. So a restart that takes the last record of each key takes the newest
/// version, and a
/// tombstone needs no copy: whatever it hides lies before it and goes with it or earlier.
/// Eviction and compaction both take versions from the front of the list, so unlisted records precede listed ones.
/// </remarks>
internal sealed class ValueLedger
{
    // At most an eighth of the memory for values is for what waits to be used again; at least a quarter is for what is
    // read back. The memory of evicted values comes on top, as the next unwritten ones will that take it.
    private const int PoolShare = 8;
    private const int PoolBytesMin = 64 << 10;

    // On a nearly full disk, deleting this share of the data is enough to get space back.
    private const double LowSpaceDeadRatio = 0.05;

    private readonly KeyValueEngineOptions _options;
    private readonly long _compactionBytesMin;
    private readonly ReadBackValues _readBack;
    private readonly LandedVersions _landed;
    private readonly UnlistedVersions _unlisted;
    private readonly List<KeyVersion> _selected = [];

    // Dead ones that the worker may still read, in the order in which they died.
    private readonly BlockQueue<KeyVersion> _dying = new();

    // Values of system rows, which leave memory as soon as they are durable so that they never displace user data.
    private readonly Queue<(KeyVersion Version, int Batch)> _systemValues = new();
    private RecordBatch _pending = new(1);
    private long _selectedBytes;
    private long _inFlightRecordBytes;
    private int _lastLanded;

    // No version before this place is listed.
    private long _front;

    /// <summary>Creates an account.</summary>
    /// <param name="options">Sizes and limits.</param>
    /// <param name="compactionBytesMin">A log that is smaller is not compacted.</param>
    /// <param name="restored">What the log holds already.</param>
    /// <param name="readBack">Values that readers fetched.</param>
    public ValueLedger(KeyValueEngineOptions options, long compactionBytesMin, ValueLogRestore restored,
        ReadBackValues readBack)
    {
        _readBack = readBack;
        _options = options;
        Pool = new VersionPool(Math.Max(PoolBytesMin, readBack.BytesMax / PoolShare));
        _compactionBytesMin = compactionBytesMin;
        _landed = new LandedVersions { Bytes = restored.Bytes };
        _unlisted = new UnlistedVersions(restored.Trees);
        LiveBytes = restored.LiveBytes;
        HasValuesOnDiskOnly = LiveBytes > 0;
    }

    /// <summary>Gets what makes versions; it gets those back that nobody sees any more.</summary>
    public VersionPool Pool { get; }

    /// <summary>Gets or sets the last measurement of free disk space.</summary>
    public DiskSpace Space { get; set; } = new(long.MaxValue, 0, 0);

    /// <summary>Gets whether any value was evicted, or left on disk by recovery.</summary>
    public bool HasValuesOnDiskOnly { get; private set; }

    /// <summary>Gets the versions that wait for the next checkpoint.</summary>
    public RecordBatch Pending => _pending;

    /// <summary>Gets the address of the first record that compaction has not passed; null if there is none.</summary>
    public long? FirstNeeded => Oldest()?.Address;

    /// <summary>Gets whether <see cref="Compact"/> would make progress.</summary>
    public bool CanCompact => Oldest() is { } oldest && (oldest.IsDead || ShouldCopy(oldest));

    /// <summary>Gets the bytes of records in the log that were not given up.</summary>
    public long TotalBytes => _selectedBytes + _inFlightRecordBytes
        + (Oldest() is not { } oldest ? 0
            : oldest.IsUnlisted ? _landed.Bytes - oldest.BytesBefore : _landed.BytesFrom(oldest));

    /// <summary>Gets the part of them that a read may need.</summary>
    public long LiveBytes { get; private set; }

    /// <summary>Gets the bytes of durable values in memory.</summary>
    public long CachedBytes { get; private set; }

    /// <summary>Gets the memory of keys that are not packed. Their budget is as large as that of the cache.</summary>
    public long UnpackedBytes => _unlisted.UnpackedBytes;

    /// <summary>Gets the memory of versions that are not durable here yet, those being written included.</summary>
    public long UnwrittenBytes => _pending.MemoryBytes + InFlightBytes;

    private long InFlightBytes { get; set; }

    private bool IsWorthCompacting
    {
        get
        {
            long total = TotalBytes;
            long dead = total - LiveBytes;
            return (total > _compactionBytesMin && dead > total * _options.CompactionDeadRatio)
                || (Space.IsLow && dead > _compactionBytesMin && dead > total * LowSpaceDeadRatio);
        }
    }

    /// <summary>Takes a new version, to be written by the next checkpoint.</summary>
    public void Add(KeyVersion version)
    {
        _pending.Add(version);
        if (version is { Space: KeySpace.System, ValueBytes: > 0 })
        {
            _systemValues.Enqueue((version, version.Batch));
        }
    }

    /// <summary>A version got a successor, or lost its predecessor.</summary>
    public void Relinked(KeyVersion version)
    {
        if (version.IsUnlisted)
        {
            _unlisted.Keep(version);
        }
    }

    /// <summary>Nothing that starts from now on can need a version, and no snapshot of a moment sees it. Lasting ones
    /// may, and whoever holds on to it because it <see cref="KeyVersion.IsShared"/>.</summary>
    public void Kill(KeyVersion version)
    {
        if (version.IsDead)
        {
            return;
        }

        version.IsDead = true;
        if (version.Batch == _pending.Number)
        {
            if (_pending.TryDrop(version))
            {
                Pool.TryTake(version);
            }

            return;
        }

        LiveBytes -= ValueRecord.SizeOf(version);
        _unlisted.Remove(version);
        if (IsWithWorker(version))
        {
            _dying.Enqueue(version);
        }
        else
        {
            Bury(version);
        }
    }

    /// <summary>Evicts the oldest written values and packs their keys, while either take too much memory.</summary>
    /// <param name="steps">The most versions to look at.</param>
    public void Evict(int steps)
    {
        BuryDying(steps);
        long eighth = _readBack.BytesMax / PoolShare;
        long most = eighth * 5;
        Pool.BytesMax = Math.Max(PoolBytesMin, eighth);
        while (steps-- > 0 && (CachedBytes > most || UnpackedBytes > eighth * PoolShare)
            && TakeListed() is { } version)
        {
            Evict(version);
        }

        _readBack.MakeRoomFor(Math.Min(CachedBytes, most) + Math.Min(Pool.Bytes, eighth));
    }

    /// <summary>Looks at the oldest records while too much of the log is dead, and selects those that are needed for
    /// copying.</summary>
    /// <param name="steps">The most records to look at.</param>
    /// <param name="copyBytesMax">The limit for the copies of one checkpoint: their records and their objects.</param>
    public void Compact(int steps, long copyBytesMax)
    {
        while (steps-- > 0 && _selectedBytes + ((long)_selected.Count * VersionTree.ObjectBytesPerKey) < copyBytesMax
            && CanCompact)
        {
            if ((_unlisted.TakeOldest() ?? TakeListed()) is { IsDead: false } version)
            {
                version.IsMoving = true;
                _selected.Add(version);
                _selectedBytes += ValueRecord.SizeOf(version);
            }
        }
    }

    /// <summary>Hands over everything that waits to be written.</summary>
    public ValueHandOver HandOver()
    {
        _inFlightRecordBytes = _pending.RecordBytes + _selectedBytes;
        LiveBytes += _pending.LiveBytes;
        InFlightBytes = _pending.MemoryBytes;
        long firstPlace = _landed.End + ((long)LandedChunk.CountFor(_selected.Count) * LandedChunk.Places);
        ValueHandOver handOver =
            new([.. _selected], _pending, FirstNeeded, firstPlace) { RelocatedBytes = _selectedBytes };
        _selected.Clear();
        _selectedBytes = 0;
        _pending = new RecordBatch(_pending.Number + 1);
        return handOver;
    }

    /// <summary>What was handed over is durable at its addresses.</summary>
    public void Land(ValueHandOver handOver)
    {
        IEnumerable<LandedChunk> copies = handOver.SkipsCopies ? CancelCopies(handOver) : LandCopies(handOver);
        foreach (LandedChunk chunk in copies.Concat(handOver.Written))
        {
            _landed.Add(chunk);
        }

        _landed.RemoveBefore(_front);
        _inFlightRecordBytes = 0;
        Pool.DropLeftovers();
        CachedBytes += handOver.Batch.ValueBytes;
        InFlightBytes = 0;
        _lastLanded = handOver.Batch.Number;
        EvictSystemValues();
    }

    private void EvictSystemValues()
    {
        while (_systemValues.TryPeek(out var next) && next.Batch <= _lastLanded)
        {
            // The object may have been recycled for another key since it was queued.
            if (_systemValues.Dequeue().Version is { Space: KeySpace.System, IsDead: false } version
                && !IsWithWorker(version))
            {
                Uncount(version);
                if (Pool.EvictedBytes < 2 * Pool.BytesMax)
                {
                    Pool.Evict(version);
                }
                else
                {
                    version.Evict();
                }
            }
        }
    }

    private IReadOnlyList<LandedChunk> LandCopies(ValueHandOver handOver)
    {
        for (int i = 0; i < handOver.Relocated.Length; i++)
        {
            handOver.Relocated[i].Address = handOver.RelocatedTo[i];
            handOver.Relocated[i].IsMoving = false;
        }

        return LandedChunk.Of(handOver.Relocated, _landed.End);
    }

    // The versions stay where they are, as the oldest. Empty chunks fill the places of the copies.
    private IEnumerable<LandedChunk> CancelCopies(ValueHandOver handOver)
    {
        foreach (KeyVersion version in handOver.Relocated.Concat(_selected))
        {
            version.IsMoving = false;
            Evict(version);
        }

        _selected.Clear();
        _selectedBytes = 0;
        return Enumerable.Range(0, LandedChunk.CountFor(handOver.Relocated.Length)).Select(_ => new LandedChunk(0, 0));
    }

    // A version within the window waits until it dies: copying it would put it behind its successor.
    private bool ShouldCopy(KeyVersion version) => !version.IsSuperseded && IsWorthCompacting && HasSpaceFor(version);

    // Only half is planned, so that the copies usually still fit when the worker measures again.
    private bool HasSpaceFor(KeyVersion version) =>
        DiskSpace.NeededFor(_selectedBytes + ValueRecord.SizeOf(version), _selected.Count + 1)
        <= Space.LeftForCopies(_pending) / 2;

    private bool IsWithWorker(KeyVersion version) => version.Batch > _lastLanded || version.IsMoving;

    private void BuryDying(int steps)
    {
        for (; steps > 0 && _dying.TryPeek(out KeyVersion dead) && !IsWithWorker(dead); steps--)
        {
            _dying.Dequeue();
            Bury(dead);
        }
    }

    private void Bury(KeyVersion version)
    {
        _landed.Unlist(version);
        Uncount(version);
        if (!Pool.TryTake(version))
        {
            version.Evict();
        }
    }

    // Takes a version that is neither listed nor with the worker. One that is dead waits to be buried.
    private void Evict(KeyVersion version)
    {
        if (!version.IsDead)
        {
            Uncount(version);
            Pool.Evict(version);
            _unlisted.Keep(version);
            HasValuesOnDiskOnly = true;
        }
    }

    private void Uncount(KeyVersion version)
    {
        if (version.IsCounted)
        {
            version.IsCounted = false;
            CachedBytes -= version.ValueMemoryBytes;
        }
    }

    private KeyVersion? Oldest() => _unlisted.Oldest ?? FirstListed();

    private KeyVersion? FirstListed()
    {
        KeyVersion? version;
        while (_landed.TryPeek(ref _front, out version) && version is null)
        {
            _front++;
        }

        return version;
    }

    private KeyVersion? TakeListed()
    {
        KeyVersion? version = FirstListed();
        if (version is not null)
        {
            _landed.Detach(version);
        }

        return version;
    }
}
