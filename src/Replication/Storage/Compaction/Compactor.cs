using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Compaction;

/// <summary>Compacts an engine's tables and deletes unused files, one step at a time. Thread-safe. It works on the
/// durable manifest alone, so it needs nothing from the engine's owner.</summary>
/// <param name="store">The durable state.</param>
/// <param name="deadRatio">The share of garbage from which space is reclaimed.</param>
/// <param name="reserveBytes">The free space below which the host rejects writes.</param>
internal sealed class Compactor(ManifestStore store, double deadRatio, long reserveBytes)
{
    private const double LowSpaceDeadRatio = 0.05;
    private const int LowSpaceTables = 8;
    private const int BacklogFactor = 4;

    // Deletes may use the reserve down to a quarter, and compaction must still be able to free their space.
    private const int FloorFraction = 16;

    private readonly Lock _step = new();
    private volatile Manifest? _settled =
        store.FileBytes == 0 && store.TopRuns < store.Folder.Sizes.TopRuns ? store.Current : null;
    private volatile bool _dependsOnSpace;
    private volatile bool _isStopped;
    private (CompactionJob? Job, long Generation) _running;
    private (Manifest? Manifest, long FreeBytes) _blocked;
    private TablePurge? _purge;
    private volatile bool _isInPurgeJob;

    /// <summary>Gets whether <see cref="Step"/> may have work now.</summary>
    public bool IsDue => !_isStopped
        && (store.Folder.HasUnusedFiles || (store.Folder.Damage is null && !ReferenceEquals(_settled, store.Current)));

    /// <summary>Gets whether work may arise without a write, when a reader ends or the free space changes.</summary>
    public bool NeedsPolling => _dependsOnSpace || store.HasOldPins || Indexer?.IsWaiting == true;

    /// <summary>Gets whether a purge waits for steps, and nothing is known to prevent them.</summary>
    public bool CanPurge =>
        store.Current.IsPurging && !_isStopped && _blocked.Manifest is null && store.Folder.Damage is null;

    /// <summary>Gets whether the last step belonged to a purge.</summary>
    public bool HasPurged => _isInPurgeJob;

    public IIndexer? Indexer { get; set; }

    /// <summary>Gets whether new writes should wait, because each further flush would slow down reads.</summary>
    public bool IsBehind =>
        store.TopRuns >= BacklogFactor * Sizes.TopRuns && _blocked.Manifest is null && store.Folder.Damage is null;

    private TableSizes Sizes => store.Folder.Sizes;

    /// <summary>Does a bounded amount of work. Damage ends compaction, and is left in the table folder.</summary>
    /// <param name="promisedBytes">The free space that the node's next checkpoints need.</param>
    /// <param name="isBusy">See <see cref="CompactionPlanner.IsBusy"/>.</param>
    /// <param name="mayPurge">Whether the next job of a purge may begin. It then goes before other work.</param>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public void Step(long promisedBytes = 0, bool isBusy = false, bool mayPurge = false)
    {
        lock (_step)
        {
            if (_isStopped)
            {
                return;
            }

            store.Folder.DeleteUnused();
            using (PinnedManifest pinned = store.Pin())
            {
                // Work that damage prevents is due again after a repair, which may keep the manifest.
                bool isSettled = store.Folder.Damage is null && !TryCompact(pinned, promisedBytes, isBusy, mayPurge);
                _settled = isSettled && store.Folder.Damage is null ? pinned.Manifest : null;
            }

            store.Folder.DeleteUnused();
        }
    }

    /// <summary>Ends the running step early, and allows no other.</summary>
    public void Cancel() => _isStopped = true;

    /// <summary>Ends the running step early, waits for it, and allows no other.</summary>
    public void Stop()
    {
        Cancel();
        _step.Enter();
        _step.Exit();
    }

    // Returns null once it has committed the end of the purge.
    private CompactionJob? PlanPurge(Manifest manifest, CompactionPlanner planner)
    {
        TablePurge purge = _purge = _purge?.Generation == manifest.Generation ? _purge : new(manifest);
        CompactionJob? job = purge.Plan(manifest, planner);
        if (job is null)
        {
            store.Commit(purge.Finish);
            _purge = null;
        }

        return job;
    }

    private bool TryCompact(PinnedManifest pinned, long promisedBytes, bool isBusy, bool mayPurge)
    {
        Manifest manifest = pinned.Manifest;
        long freeBytes = store.Folder.Files.GetFreeBytes() - promisedBytes;
        if (ReferenceEquals(_blocked.Manifest, manifest) && freeBytes < _blocked.FreeBytes + Sizes.SmallBytes)
        {
            return false;
        }

        bool isLow = freeBytes - reserveBytes < (long)LowSpaceTables * Sizes.TableBytes;
        CompactionPlanner eager = new(manifest, Sizes, LowSpaceDeadRatio);
        CompactionPlanner planner = isLow ? eager : new(manifest, Sizes, deadRatio) { IsBusy = isBusy };
        CompactionJob? job = _running.Generation == manifest.Generation ? _running.Job : null;
        (_running, _blocked) = (default, default);
        _isInPurgeJob = job is null ? mayPurge && manifest.IsPurging : _isInPurgeJob;
        try
        {
            // The node's other groups share this thread.
            using FileErrors.Scope scope = FileErrors.FailFast();
            if (job is null && !_isInPurgeJob && !isLow && !IsBehind && Indexer?.TryStep(pinned, CheckSpace) == true)
            {
                return true;
            }

            job ??= _isInPurgeJob ? PlanPurge(manifest, planner) : planner.Plan();
            if (job is null)
            {
                _dependsOnSpace = eager.Plan() is not null;
                return _isInPurgeJob || (isLow && Indexer?.TryStep(pinned, CheckSpace) == true);
            }

            Table[] sparse = job.ValueFiles ?? planner.SparseValueFiles;
            sparse = isLow ? [.. sparse.Take(1)] : sparse;

            // A job frees its inputs only at its end, so a large one would use up the reserve and have writes rejected.
            // If even a part does not fit, the whole still may, because its deletes cancel its puts.
            bool isTooLarge = job.Inputs.Sum(run => run.Bytes) > Math.Max(Sizes.TableBytes, freeBytes - reserveBytes);
            if (!isTooLarge || job.FirstPart() is not { } part || !TryRun(part, sparse))
            {
                Run(job, sparse);
            }

            return true;
        }
        catch (OperationCanceledException)
        {
            (_blocked, _dependsOnSpace) = ((manifest, freeBytes), true);
            return false;
        }
        catch (StorageFailedException error) when (error.IsRefusedRead)
        {
            // The next poll tries again, whatever the free space is.
            (_blocked, _dependsOnSpace) = ((manifest, long.MinValue), true);
            return false;
        }
        catch (StorageCorruptedException)
        {
            return false;
        }

        bool TryRun(CompactionJob part, Table[] sparse)
        {
            try
            {
                Run(part, sparse);
                return true;
            }
            catch (OperationCanceledException)
            {
                store.Folder.DeleteUnused();
                return false;
            }
        }

        void Run(CompactionJob next, Table[] sparse)
        {
            _running = (new CompactionStep(store, pinned, next, sparse, CheckSpace).Run(), manifest.Generation);
            if (_running.Job is null)
            {
                next.Completed?.Invoke();
            }
        }

        void CheckSpace(int bytes)
        {
            long floor = Math.Max(reserveBytes / FloorFraction, Sizes.SmallBytes);
            if (_isStopped || store.Folder.Files.GetFreeBytes() - promisedBytes - bytes < floor)
            {
                throw new OperationCanceledException();
            }
        }
    }
}
