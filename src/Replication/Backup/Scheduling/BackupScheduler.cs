using Microsoft.Extensions.Logging;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Diagnostics;
using Replication.Hosting;

namespace Replication.Backup.Scheduling;

/// <summary>One node's part in a backup schedule. Every node watches the location, and the leader adds to it. One
/// step runs at a time; <see cref="Status"/> is thread-safe.</summary>
/// <remarks>The location is the only durable state, so any node can continue after any step was cut off. Leadership
/// only avoids double work: concurrent writers and pruners are safe.</remarks>
internal sealed class BackupScheduler(
    IScheduledNode node, IBackupStorage storage, BackupScheduleOptions options, TimeProvider time, ILogger logger)
{
    // How many of the newest backups a standby searches for one of another cluster.
    private const int RecentBackups = 10;

    private readonly BackupTimetable _timetable = new(options.Interval, options.FullInterval, options.Offset);
    private readonly BackupRetention _keep = BackupRetention.Parse(options.Keep);
    private volatile Sighting? _lastGood;
    private volatile string? _error;
    private volatile bool _isRunning;
    private volatile View? _view;
    private long? _prunedAfter;
    private int _failures;

    /// <summary>Gets the node's memory of the location. By default it does not outlive this object.</summary>
    public LossWatch Losses { get; init; } = new(new InMemoryFileSystem(), "");

    public BackupScheduleStatus Status
    {
        get
        {
            Sighting? last = _lastGood;
            TimeSpan? age = last is null ? null : BackupTimetable.AgeOf(last.CreatedAt, time.GetUtcNow());
            return new(age, _timetable.AgeLimit)
            {
                LastBackup = last?.Number,
                KnownFor = last is null ? default : time.GetElapsedTime(last.Timestamp),
                IsRunning = _isRunning,
                Error = _error,
                LostBackup = Losses.LostNumber,
                IsSeparateLineage = _view is { IsSeparate: true },
                IsLeftToPrimary = node.IsLeftToPrimary,
            };
        }
    }

    /// <summary>Does what is due. Failures go to the log and the status. Cancel the step when leadership ends.
    /// </summary>
    /// <returns>The delay until the next step.</returns>
    public async Task<TimeSpan> StepAsync(bool isLeader, CancellationToken token)
    {
        try
        {
            View view = await LookAsync(token).ConfigureAwait(false);
            bool hasSurveyed = await node.SurveyAsync(isLeader, token).ConfigureAwait(false);
            view = hasSurveyed ? await LookAsync(token).ConfigureAwait(false) : view;
            if (isLeader && !view.BelongsToPrimary && (IsDue(view) || NeedsPruning(view)))
            {
                _isRunning = true;
                await RunAsync(token).ConfigureAwait(false);
            }

            (_error, _failures) = (null, 0);
            return _timetable.PollInterval;
        }
        catch (Exception) when (token.IsCancellationRequested)
        {
            return TimeSpan.Zero;
        }
        catch (Exception error)
        {
            // The storage and the key service may be the application's code. No backup failure stops the node.
            TimeSpan delay = _timetable.RetryDelay(++_failures);

            // A missing store or a refused deletion must not delay the next backup.
            TimeSpan untilNext = _timetable.UntilNextInterval(time.GetUtcNow());
            delay = _view is { } view && !IsIntervalOpen(view) && untilNext < delay ? untilNext : delay;
            logger.ScheduleFailed(delay, _error = error.Message);
            return delay;
        }
        finally
        {
            _isRunning = false;
        }
    }

    private bool IsDue(View view) => view.Missing.Length > 0 || IsIntervalOpen(view);

    private bool IsIntervalOpen(View view) => _timetable.IsDue(view.LastOwn?.CreatedAt, time.GetUtcNow());

    private bool NeedsPruning(View view) => !_keep.KeepsAll && view.LastOwn is { } last && last.Id != _prunedAfter;

    private Task CheckKeysAsync(CancellationToken token) => node.Keys?.CheckAsync(token) ?? Task.CompletedTask;

    private async Task RunAsync(CancellationToken token)
    {
        await CheckKeysAsync(token).ConfigureAwait(false);
        await node.CatchUpAsync(token).ConfigureAwait(false);
        await ResumeAsync(token).ConfigureAwait(false);
        View view = await LookAsync(token).ConfigureAwait(false);
        if (view.BelongsToPrimary)
        {
            return;
        }

        if (IsDue(view))
        {
            try
            {
                await BackUpAsync(view, token).ConfigureAwait(false);
            }
            catch (BackupException error) when (error.Error == BackupError.Unavailable)
            {
                // Partial backups need pruning too. Or the location is full, and the rules keep less since the restart.
                await TryPruneAsync(token).ConfigureAwait(false);
                throw;
            }

            view = await LookAsync(token).ConfigureAwait(false);
        }

        if (NeedsPruning(view))
        {
            await PruneAsync(view, token).ConfigureAwait(false);
        }
    }

    private async Task TryPruneAsync(CancellationToken token)
    {
        try
        {
            View view = await LookAsync(token).ConfigureAwait(false);
            await (NeedsPruning(view) ? PruneAsync(view, token) : Task.CompletedTask).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            // The status shows why the backup failed, which matters more.
            logger.PruningFailed(error.Message);
        }
    }

    // Manifests are read only if the location or the cluster has changed.
    private async Task<View> LookAsync(CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        ClusterHistory history = node.History;
        HashCode inputs = default;
        inputs.Add((inventory.Fingerprint, history.IsStandby));
        foreach (GroupState group in history.Groups.Values)
        {
            inputs.Add((group.Name, group.Incarnation, group.History));
        }

        if (_view is { } known && known.Inputs == inputs.ToHashCode())
        {
            return known;
        }

        BackupLocation location = inventory.Location;
        int lineage = await location.FindLineageAsync(history.Groups.Values).ConfigureAwait(false);
        IAsyncEnumerable<Manifest> good = inventory.ReadAsync()
            .Where(entry => entry is { State: BackupState.Verified, IsSuperseded: false })
            .Select(entry => entry.Manifest!).Where(backup => backup.Lineage == lineage && history.IsRelated(backup));
        Manifest? last = await good.FirstOrDefaultAsync(backup => backup.Missing is null, token).ConfigureAwait(false);
        bool wasLost = Losses.LostNumber > 0;
        await Losses.ObserveAsync(inventory, await good.FirstOrDefaultAsync(token).ConfigureAwait(false), token)
            .ConfigureAwait(false);
        bool isLost = Losses.LostNumber > 0;
        if (isLost && !wasLost)
        {
            logger.BackupsLost(Losses.LostNumber, storage);
        }

        // An outage can look like an empty location, so the age keeps counting, as in any other outage.
        if (last?.Id != _lastGood?.Id && !(isLost && last is null))
        {
            _lastGood = Sight(last);
        }

        bool belongsToPrimary = history.IsStandby && await good.Take(RecentBackups)
            .AnyAsync(backup => backup.ScheduledBy != history.ClusterId, token).ConfigureAwait(false);
        Manifest? own = belongsToPrimary
            ? null
            : await good.Where(history.IsCoveredBy).FirstOrDefaultAsync(history.IsOwn, token).ConfigureAwait(false);

        // What follows from a failed read, or from a loss that may already be settled, is looked at again.
        int? hash = location.ReadWarning is null && isLost == wasLost ? inputs.ToHashCode() : null;
        return _view = new(hash, Sight(own), belongsToPrimary, lineage, lineage != location.Owner, own?.Missing ?? []);

        Sighting? Sight(Manifest? backup) =>
            backup is null ? null : new(backup.Number, backup.Id, backup.CreatedAt, time.GetTimestamp());
    }

    // Verifies a backup whose node stopped, or lost the storage, after writing it.
    private async Task ResumeAsync(CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        int lineage = await inventory.Location.FindLineageAsync(node.History.Groups.Values).ConfigureAwait(false);
        if (await ReadNewestAsync(inventory, lineage).ConfigureAwait(false) is
            { State: BackupState.Unverified, Parent: null or { IsGood: true }, Manifest: { } backup }
            && node.History.IsOwn(backup) && inventory.CanMark(backup)

            // Only by its checksums, because another node may have used a master key that this one lacks.
            && await inventory.CheckAsync(backup).ConfigureAwait(false) is null)
        {
            await inventory.MarkAsync(backup).ConfigureAwait(false);
        }
    }

    // An unreadable backup may be of this lineage. A new lineage follows whichever backup is the newest.
    private static ValueTask<BackupEntry?> ReadNewestAsync(BackupInventory inventory, int lineage) =>
        inventory.ReadAsync().FirstOrDefaultAsync(entry => entry.State != BackupState.Incomplete
            && (lineage == BackupLineages.New || (entry.Manifest?.Lineage ?? lineage) == lineage));

    private async Task BackUpAsync(View view, CancellationToken token)
    {
        BackupInfo info = await CreateAsync(view, token).ConfigureAwait(false);
        foreach (string warning in info.Warnings)
        {
            logger.BackupWarning(info.Number, warning);
        }

        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        inventory.Location.Keys = node.Keys;
        BackupEntry entry = await inventory.ReadAsync(info.Number).ConfigureAwait(false);
        string? problem = entry switch
        {
            { Problem: not null } => entry.Problem,
            { Manifest: null } => throw new BackupException(
                BackupError.Unavailable, $"'{storage}' does not list backup {info.Number}, which was just written."),
            { IsSuperseded: true } => "An earlier backup has later data. Check whether this cluster lags.",
            _ => await inventory.CheckAsync(entry.Manifest).ConfigureAwait(false),
        };
        if (problem is not null)
        {
            // Otherwise every retry would leave another useless copy.
            if (inventory.Location.LastNumber == info.Number)
            {
                await inventory.DeleteAsync(info.Number).ConfigureAwait(false);
            }

            throw new BackupException(BackupError.Damaged, $"Backup {info.Number} failed verification. {problem}");
        }

        await inventory.MarkAsync(entry.Manifest!).ConfigureAwait(false);
        if (info.Failure is not null)
        {
            throw new BackupException(BackupError.Unavailable, info.Failure.Message, info.Failure.InnerException);
        }

        (string kind, long bytes) = (entry.Parent is null ? "full" : "incremental", info.Groups.Sum(g => g.Bytes));
        logger.ScheduledBackupTaken(kind, info.Number, bytes);
    }

    private async Task<BackupInfo> CreateAsync(View view, CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        ClusterHistory history = node.History;
        inventory.Location.Keys = node.Keys;
        BackupRanking ranking = new(inventory.Location, []);
        Manifest furthest = history.Furthest with { Lineage = view.Lineage };
        if (await ranking.FindBetterAsync(furthest).ConfigureAwait(false) is not null)
        {
            throw new BackupException(
                BackupError.Invalid,
                $"'{storage}' has backups with a later epoch or more keys than this cluster. If another cluster has "
                + "replaced this one, fail back. If they are from a trial restore, run 'replication backup create "
                + "--take-over'. Otherwise give this cluster a location of its own.");
        }

        BackupEntry? newest = await ReadNewestAsync(inventory, view.Lineage).ConfigureAwait(false);
        if (node.Keys is null && newest?.Manifest?.Encryption is not null)
        {
            throw new BackupException(
                BackupError.EncryptionRequired,
                $"Backup {newest.Number} is encrypted, but this node has no key. Give it one. To go back to plain "
                + "backups, take one with 'replication backup create --allow-plain-text'.");
        }

        BackupOptions backup = new()
        {
            Groups = options.GroupNames,
            Incremental = newest is { State: BackupState.Verified, IsSuperseded: false }
                && history.IsOwn(newest.Manifest!) && _timetable.MayContinue(newest, time.GetUtcNow()),
            HoldDuration = _timetable.Hold,
            Compress = options.Compress,
            OmitHistory = options.OmitHistory,
            KeyWrapper = node.Keys,
            ScheduledBy = history.ClusterId,
            Attempt = new(view.Lineage, history.Unavailable, view.Missing),

            // An interval gets one partial backup. Its retries stop at the first group that is still missing.
            MustBeWhole = !IsIntervalOpen(view),
        };
        try
        {
            return await BackupWriter.CreateAsync(node.Source, storage, backup, time, token).ConfigureAwait(false);
        }
        catch (BackupException error)
            when (backup.Incremental
                && (error.IsRefusal || error.Error is BackupError.FullBackupRequired or BackupError.Damaged))
        {
            logger.IncrementImpossible(error.Message);
            backup.Incremental = false;
            return await BackupWriter.CreateAsync(node.Source, storage, backup, time, token).ConfigureAwait(false);
        }
    }

    private async Task PruneAsync(View view, CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        Dictionary<string, ListedGroup>? catalog =
            await GroupSelection.ReadCatalogAsync(node.Source, isRequired: false, token).ConfigureAwait(false);
        ClusterHistory history = node.History;
        PrunePolicy policy = new(_keep, time.GetUtcNow())
        {
            IsOwn = backup => backup.Lineage == view.Lineage && history.MayPrune(backup),
            MayDrop = group => catalog is not null && history.IsDeleted(group, catalog.Keys),
            MaxGap = _timetable.AgeLimit,
        };
        await CheckKeysAsync(token).ConfigureAwait(false);
        PrunePlan plan = await new BackupPruner(inventory, policy, isDryRun: false).RunAsync().ConfigureAwait(false);
        _prunedAfter = view.LastOwn!.Id;
        foreach (string problem in inventory.Damage)
        {
            logger.DamagedBackupFound(problem);
        }

        if (plan.Deletions.ToArray() is [_, ..] deleted)
        {
            logger.BackupsPruned(deleted);
            if (storage is IVersionedStorage { HasLeftDeleteMarker: true })
            {
                logger.PrunedBackupsKept(storage);
            }
        }
    }

    /// <summary>A backup, and the monotonic timestamp at which this node found it.</summary>
    private sealed record Sighting(int Number, long Id, DateTimeOffset CreatedAt, long Timestamp);

    /// <summary>What the location means for the schedule, with a hash of the inputs that it follows from.</summary>
    private sealed record View(
        int? Inputs, Sighting? LastOwn, bool BelongsToPrimary, int Lineage, bool IsSeparate, string[] Missing);
}
