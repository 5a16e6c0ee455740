using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Geo.State;
using Replication.Storage.Identity;

namespace Replication.Backup.Copying;

/// <summary>What a <see cref="CopyRestore"/> did.</summary>
/// <param name="Backup">The newest backup that it chose.</param>
/// <param name="WasComplete">Whether an earlier run had left nothing to do.</param>
/// <param name="Warnings">What the operator may not expect.</param>
/// <param name="Parts">Where the original's groups ended, for those that this run has loaded. The revision of a log is
/// its last position.</param>
internal sealed record CopyResult(
    int Backup, bool WasComplete, IReadOnlyList<string> Warnings, IReadOnlyList<RestoredGroup> Parts);

/// <summary>Restores one store or log into a running cluster under another name, or continues an earlier run.
/// </summary>
/// <param name="cluster">The cluster.</param>
/// <param name="name">The name of the copy.</param>
/// <param name="token">Interrupts the run, which leaves the copy unreadable.</param>
internal sealed class CopyRestore(IRestoreCluster cluster, string name, CancellationToken token)
{
    /// <summary>Gets whether the copy exists, and another run can complete it.</summary>
    public bool IsUnfinished { get; private set; }

    /// <param name="storage">The location.</param>
    /// <param name="options">Exactly one group, and optionally the keys, the backup and the point.</param>
    public async Task<CopyResult> RunAsync(IBackupStorage storage, RestoreOptions options)
    {
        // Backups that were taken since the first run must not change the choice.
        RestoreOrigin? earlier = await cluster.FindAsync(name, token).ConfigureAwait(false);
        if (earlier?.Store == options.Groups[0] && options.Backup is null)
        {
            options = options.WithBackup(earlier.Backup);
        }

        BackupLocation location = await BackupLocation.OpenAsync(storage, token).ConfigureAwait(false);
        location.Keys = options.KeyWrapper;
        CopyPlan plan = new(location, options);
        RestoreOrigin origin = await ChooseAsync(plan, earlier).ConfigureAwait(false);
        EpochFloors floors = await RestoreEpochs.FindAsync(location, options, int.MaxValue).ConfigureAwait(false);
        options.Warn?.Invoke(plan.Warnings);
        List<RestoredGroup> loaded = [];
        await cluster.CreateAsync(name, plan.Parts[0].Last, origin, token).ConfigureAwait(false);
        IsUnfinished = true;
        bool wasComplete = true;
        foreach (RestorePlan part in plan.Parts)
        {
            RestoreStatus status = await SendAsync(part, new(origin.ContentId)).ConfigureAwait(false);
            wasComplete &= status.Phase == RestorePhase.Open;
            if (status.Phase == RestorePhase.Loading)
            {
                await LoadAsync(part, status).ConfigureAwait(false);
            }
        }

        // No partition serves before all have their data.
        foreach (RestorePlan part in plan.Parts)
        {
            RestoreStatus status = await SendAsync(part, new(origin.ContentId) { Opens = true }).ConfigureAwait(false);
            if (status.Phase != RestorePhase.Open)
            {
                throw new BackupException(
                    BackupError.Unavailable, $"A recovery discarded part of '{GroupOf(part)}'. Repeat the command.");
            }
        }

        IsUnfinished = false;
        string[] warnings = [.. plan.Warnings.Union(location.ReadWarning is { } unread ? [unread] : [])];
        return new(origin.Backup, wasComplete, warnings, loaded);

        async Task LoadAsync(RestorePlan part, RestoreStatus status)
        {
            using ScratchFolder scratch = new(location, options, floors);
            CopyContent content =
                await BlockingStream.RunAsync(() => Read(scratch, part, options.Timestamp)).ConfigureAwait(false);
            RestoredGroup copy = new(part.Last.Name, part.Last.Kind, content.Restored);
            loaded.Add(copy);
            plan.Warnings.AddRange(from other in plan.OtherHistories where other.AppliesTo(copy) select other.Warning);
            while (status.Phase == RestorePhase.Loading)
            {
                status = await SendAsync(part, content.ReadPage(origin.ContentId, status.Next)).ConfigureAwait(false);
            }
        }
    }

    private static CopyContent Read(ScratchFolder scratch, RestorePlan part, HybridTimestamp? time)
    {
        ScratchGroup group = scratch.Restore(part);
        return part.Last.Kind == GroupKind.KeyValueStore ? CopyContent.OfStore(group) : CopyContent.OfLog(group, time);
    }

    private async Task<RestoreOrigin> ChooseAsync(CopyPlan plan, RestoreOrigin? earlier)
    {
        try
        {
            return await plan.ChooseAsync().ConfigureAwait(false);
        }
        catch (BackupException error) when (earlier is not null && error.Error != BackupError.Unavailable)
        {
            throw new BackupException(
                error.Error,
                $"'{name}' already exists as a restore of '{earlier.Store}' from backup {earlier.Backup}. For another "
                + $"backup, choose another name, or delete it first. {error.Message}",
                error);
        }
    }

    private string GroupOf(RestorePlan part) =>
        part.Last.Partition is { } partition ? (partition with { Store = name }).ToString() : name;

    private async Task<RestoreStatus> SendAsync(RestorePlan part, RestoreStep step)
    {
        RestoreStatus status = await cluster.RunAsync(GroupOf(part), step, token).ConfigureAwait(false);
        if (status.Phase != RestorePhase.Replaced)
        {
            return status;
        }

        IsUnfinished = false;
        throw new BackupException(
            BackupError.Invalid,
            $"A recovery has emptied or filled '{GroupOf(part)}', and a restore never overwrites data. Choose another "
            + $"name, or delete '{name}' first.");
    }
}
