using Microsoft.Extensions.Logging;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Diagnostics;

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

    private static readonly TimeSpan LossReportTime = TimeSpan.FromDays(1);

    private readonly BackupTimetable _timetable = new(options.Interval, options.FullInterval, options.Offset);
    private readonly BackupRetention _keep = BackupRetention.Parse(options.Keep);
    private volatile Sighting? _lastGood;
    private volatile Sighting? _lost;
    private volatile string? _error;
    private volatile bool _isRunning;
    private View? _view;
    private long? _prunedAfter;
    private int _failures;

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
                LostBackup = _lost is { } lost && time.GetElapsedTime(lost.Timestamp) < LossReportTime
                    ? lost.Number
                    : 0,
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
            try
            {
                bool hasSurveyed = await node.SurveyAsync(isLeader, token).ConfigureAwait(false);
                view = hasSurveyed ? await LookAsync(token).ConfigureAwait(false) : view;
            }
            catch (BackupException) when (view.BelongsToPrimary || !IsDue(view))
            {
                // No backup is missed. Pruning waits, because it needs every history.
                return _timetable.PollInterval;
            }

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
            logger.ScheduleFailed(delay, _error = error.Message);
            return delay;
        }
        finally
        {
            _isRunning = false;
        }
    }

    private bool IsDue(View view) => _timetable.IsDue(view.LastOwn?.CreatedAt, time.GetUtcNow());

    private bool NeedsPruning(View view) => !_keep.KeepsAll && view.LastOwn is { } last && last.Id != _prunedAfter;

    private async Task RunAsync(CancellationToken token)
    {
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
                await BackUpAsync(token).ConfigureAwait(false);
            }
            catch (BackupException error) when (error.Error == BackupError.Unavailable && NeedsPruning(view))
            {
                // The location may be full, and the rules may keep less since the restart.
                await PruneAsync(view, token).ConfigureAwait(false);
                throw;
            }

            view = await LookAsync(token).ConfigureAwait(false);
        }

        if (NeedsPruning(view))
        {
            await PruneAsync(view, token).ConfigureAwait(false);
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
            inputs.Add((group.Name, group.Incarnation, BackupEntry.HistoryOf(group)));
        }

        if (_view is { } known && known.Inputs == inputs.ToHashCode())
        {
            return known;
        }

        IAsyncEnumerable<Manifest> good = inventory.ReadAsync()
            .Where(entry => entry is { State: BackupState.Verified, IsSuperseded: false })
            .Select(entry => entry.Manifest!).Where(history.IsRelated);
        Manifest? last = await good.FirstOrDefaultAsync(token).ConfigureAwait(false);
        bool isLost = await CheckLossAsync(inventory, last).ConfigureAwait(false);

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
        return _view = new(inputs.ToHashCode(), Sight(own), belongsToPrimary);

        Sighting? Sight(Manifest? backup) =>
            backup is null ? null : new(backup.Number, backup.Id, backup.CreatedAt, time.GetTimestamp());
    }

    // Pruning keeps the highest number, so numbers fall or repeat only if something else removed the backups.
    private async Task<bool> CheckLossAsync(BackupInventory inventory, Manifest? last)
    {
        if (last?.Id == _lost?.Id)
        {
            _lost = null;
        }

        if (_lastGood is not { } known)
        {
            return false;
        }

        BackupEntry entry = await inventory.ReadAsync(known.Number).ConfigureAwait(false);
        bool isLost = entry.Manifest is { } found ? found.Id != known.Id : inventory.Location.LastNumber < known.Number;
        if (isLost && _lost?.Id != known.Id)
        {
            _lost = known with { Timestamp = time.GetTimestamp() };
            logger.BackupsLost(known.Number, storage);
        }

        return isLost;
    }

    // Verifies a backup whose node stopped, or lost the storage, after writing it.
    private async Task ResumeAsync(CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        if (await ReadNewestAsync(inventory).ConfigureAwait(false) is
            { State: BackupState.Unverified, Parent: null or { IsGood: true }, Manifest: { } backup }
            && node.History.IsOwn(backup) && inventory.CanMark(backup)

            // Only by its checksums, because another node may have used a master key that this one lacks.
            && await inventory.CheckAsync(backup).ConfigureAwait(false) is null)
        {
            await inventory.MarkAsync(backup).ConfigureAwait(false);
        }
    }

    private static ValueTask<BackupEntry?> ReadNewestAsync(BackupInventory inventory) =>
        inventory.ReadAsync().FirstOrDefaultAsync(entry => entry.State != BackupState.Incomplete);

    private async Task BackUpAsync(CancellationToken token)
    {
        BackupInfo info = await CreateAsync(token).ConfigureAwait(false);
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
        (string kind, long bytes) = (entry.Parent is null ? "full" : "incremental", info.Groups.Sum(g => g.Bytes));
        logger.ScheduledBackupTaken(kind, info.Number, bytes);
    }

    private async Task<BackupInfo> CreateAsync(CancellationToken token)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, token).ConfigureAwait(false);
        ClusterHistory history = node.History;
        inventory.Location.Keys = node.Keys;
        BackupRanking ranking = new(inventory.Location, []);
        if (await ranking.FindBetterAsync(history.Furthest).ConfigureAwait(false) is not null)
        {
            throw new BackupException(
                BackupError.Invalid,
                $"'{storage}' has backups with a later epoch or more keys than this cluster. If another cluster has "
                + "replaced this one, fail back. Otherwise give this cluster a location of its own.");
        }

        BackupEntry? newest = await ReadNewestAsync(inventory).ConfigureAwait(false);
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
            KeyWrapper = node.Keys,
            ScheduledBy = history.ClusterId,
        };
        try
        {
            return await BackupWriter.CreateAsync(node.Source, storage, backup, time, token).ConfigureAwait(false);
        }
        catch (BackupException error)
            when (backup.Incremental && error.Error is BackupError.FullBackupRequired or BackupError.Damaged)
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
            IsOwn = history.IsOwn,
            MayDrop = group => catalog is not null && history.IsDeleted(group, catalog.Keys),
            MaxGap = _timetable.AgeLimit,
        };
        PrunePlan plan = await BackupPruner.RunAsync(inventory, policy, isDryRun: false).ConfigureAwait(false);
        _prunedAfter = view.LastOwn!.Id;
        foreach (string problem in inventory.Damage)
        {
            logger.DamagedBackupFound(problem);
        }

        if (plan.Deletions.ToArray() is [_, ..] deleted)
        {
            logger.BackupsPruned(deleted);
        }
    }

    /// <summary>A backup, and the monotonic timestamp at which this node found it.</summary>
    private sealed record Sighting(int Number, long Id, DateTimeOffset CreatedAt, long Timestamp);

    /// <summary>What the location means for the schedule, with a hash of the inputs that it follows from.</summary>
    private sealed record View(int Inputs, Sighting? LastOwn, bool BelongsToPrimary);
}
