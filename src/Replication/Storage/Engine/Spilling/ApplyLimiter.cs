using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Spilling;

/// <summary>Keeps the entries of one engine within the node's <see cref="ApplyBudget"/>: decides when they spill, and
/// when they wait for other groups or for disk space. For the engine's owner, unless a member says otherwise.
/// </summary>
/// <param name="folder">The engine's files.</param>
/// <param name="budget">The node's budget.</param>
/// <param name="reserveBytes">The free space below which the host rejects writes.</param>
/// <param name="rows">Gets the applied state, which an installation replaces.</param>
internal sealed class ApplyLimiter(TableFolder folder, ApplyBudget budget, long reserveBytes, Func<AppliedRows> rows)
{
    // About what a row takes beyond its key and value, in a memtable or in a command's lists.
    private const int RowOverheadBytes = 96;

    // Deletes are accepted down to a quarter of the reserve, and checkpoints need a sixteenth.
    private const int FloorFraction = 8;

    private long _usedBytes;
    private long _unspilledBytes;
    private long _unpublishedBytes;
    private long _missingDiskBytes;
    private EntrySize _admitted;
    private bool _isOnWorker;
    private bool _hasSpilled;
    private volatile bool _isCanceled;

    /// <summary>Gets or sets whether only entries after <see cref="EnterWorker"/> may wait for the disk.</summary>
    public bool HasExecutor { get; set; }

    /// <summary>Gets how often the memtables were spilled.</summary>
    public long Spills { get; private set; }

    /// <summary>Gets the disk space for which a spill waits; 0 if none does. Thread-safe.</summary>
    public long MissingDiskBytes => Volatile.Read(ref _missingDiskBytes);

    /// <summary>Gets whether a batch should end, so that a checkpoint can begin and readers let go of spilled
    /// memtables.</summary>
    public bool ShouldPublish => _hasSpilled || _unpublishedBytes >= budget.SpillBytes / 2;

    private IApplyGate? Gate => _isOnWorker ? budget.Gate : null;

    /// <summary>Tells whether the node is so short of memory that the memtables must be spilled after a write.
    /// </summary>
    public bool MustSpillAfter(int addedBytes) =>
        budget.IsExceeded && rows().ActiveBytes + addedBytes >= budget.SmallBytes;

    public void BeginEntry() => _unspilledBytes = 0;

    public void Published() => (_unpublishedBytes, _hasSpilled) = (0, false);

    /// <summary>Lets the next entry block, until <see cref="ExitWorker"/>.</summary>
    public void EnterWorker() => (_isOnWorker, _usedBytes) = (true, 0);

    /// <summary>Counts memory that the entry is about to use, and waits for its turn if that is much.</summary>
    public void Use(long bytes)
    {
        if (Gate is { } gate)
        {
            _usedBytes += bytes + RowOverheadBytes;
            Admit(gate, _usedBytes >= budget.SpillBytes ? EntrySize.Huge
                : _usedBytes >= budget.SmallBytes ? EntrySize.Large : EntrySize.Small);
        }
    }

    public void BeforeWrite(int bytes)
    {
        _unpublishedBytes += bytes + RowOverheadBytes;
        if (_isOnWorker || !HasExecutor)
        {
            Use(bytes);
            if (_unspilledBytes >= budget.SpillBytes)
            {
                Spill();
            }

            _unspilledBytes += bytes + RowOverheadBytes;
        }
    }

    /// <summary>Ends an entry that succeeded. One that has spilled also spills its rest, because it may have used the
    /// disk space that its checkpoint counts on.</summary>
    public void EndEntry()
    {
        if (_isOnWorker && (_hasSpilled || MustSpillAfter(0)))
        {
            Use(budget.SmallBytes);
            Spill();
        }
    }

    public void ExitWorker()
    {
        for (; _admitted > EntrySize.Small; _admitted--)
        {
            budget.Gate!.Exit(_admitted);
        }

        _isOnWorker = false;
    }

    /// <summary>Makes a large entry fail instead of waiting or spilling, because the group stops. Thread-safe.
    /// </summary>
    public void Cancel() => _isCanceled = true;

    private void Admit(IApplyGate gate, EntrySize size)
    {
        while (_admitted < size)
        {
            ObjectDisposedException.ThrowIf(_isCanceled, this);
            if (gate.TryEnter(_admitted + 1))
            {
                _admitted++;
            }
        }
    }

    // A failed write would stop the node, and again at each replay. An owner that cannot wait keeps the rows.
    private void Spill()
    {
        ObjectDisposedException.ThrowIf(_isCanceled, this);
        _unspilledBytes = 0;
        if (rows().ActiveBytes > 0 && (Gate is not null || MissingBytesFor(rows().ActiveBytes) == 0))
        {
            rows().Spill(folder, Gate is null ? null : WaitForSpace);
            _hasSpilled = true;
            Spills++;
        }
    }

    // Asks for each write, because deletes take far less space in a table than in a memtable.
    private void WaitForSpace(int bytes)
    {
        while (MissingBytesFor(bytes) is > 0 and long missing)
        {
            ObjectDisposedException.ThrowIf(_isCanceled, this);
            Volatile.Write(ref _missingDiskBytes, missing);
            Gate!.Pause();

            // Compaction, which normally does this, waits for the entry.
            folder.DeleteUnused();
        }

        Volatile.Write(ref _missingDiskBytes, 0);
    }

    private long MissingBytesFor(long bytes)
    {
        long otherMemtables = Math.Max(budget.MemtableBytes, rows().MemtableBytes) - rows().ActiveBytes;
        long floor = Math.Max(reserveBytes / FloorFraction, folder.Sizes.SmallBytes);
        return Math.Max(0, bytes + otherMemtables + floor - folder.Files.GetFreeBytes());
    }
}
