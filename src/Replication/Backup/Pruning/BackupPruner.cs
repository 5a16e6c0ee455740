namespace Replication.Backup.Pruning;

/// <summary>Carries out a <see cref="PrunePlan"/>, after reading the backups that it relies on.</summary>
internal sealed class BackupPruner(BackupInventory inventory, PrunePolicy policy, bool isDryRun)
{
    // More refusals in a row point to the storage or the credentials, and not to single backups.
    private const int MaxRefusals = 5;

    // The backups that could not be deleted, and their bases.
    private readonly HashSet<int> _stuck = [];
    private BackupException? _refusal;

    public async Task<PrunePlan> RunAsync()
    {
        PrunePlan plan = await PlanAsync().ConfigureAwait(false);

        // Verifying downloads whole chains, so a harmless deletion first shows that the storage allows any.
        if (!isDryRun && await DeleteAsync(plan, inventory.UnmarkAsync).FirstOrDefaultAsync().ConfigureAwait(false)
            is { } probe)
        {
            bool isDeleted = false;
            try
            {
                plan = await VerifyAsync(plan).ConfigureAwait(false);
                isDeleted = plan.Deletions.Contains(probe.Number);
            }
            finally
            {
                await (isDeleted ? Task.CompletedTask : RestoreMarkAsync(probe.Number)).ConfigureAwait(false);
            }

            await DeleteAsync(plan, entry => inventory.DeleteAsync(entry.Number)).CountAsync().ConfigureAwait(false);
        }
        else if (isDryRun)
        {
            plan = await VerifyAsync(plan).ConfigureAwait(false);
        }

        return _refusal is null ? plan : throw _refusal;
    }

    private async Task<PrunePlan> PlanAsync()
    {
        PrunePlan plan = new(await inventory.ReadAllAsync().ConfigureAwait(false), policy);
        return inventory.Location.Outage is { } outage
            ? throw new BackupException(BackupError.Unavailable, $"Nothing was pruned. {outage.Message}", outage)
            : plan;
    }

    private async Task RestoreMarkAsync(int number)
    {
        if (await inventory.ReadAsync(number).ConfigureAwait(false)
            is { State: BackupState.Verified or BackupState.Unreadable, Manifest: { } backup }
            && inventory.WasMarked(backup))
        {
            await inventory.MarkAsync(backup).ConfigureAwait(false);
        }
    }

    private async Task<PrunePlan> VerifyAsync(PrunePlan plan)
    {
        while (plan.Deletions.Any() && await FindDamagedAsync(plan).ConfigureAwait(false) is { } damaged)
        {
            // A schedule then stops building on it. The next plan relies on another backup.
            if (!isDryRun && !inventory.Location.Refusals.ContainsKey(damaged.Number))
            {
                await inventory.UnmarkAsync(damaged).ConfigureAwait(false);
            }

            plan = await PlanAsync().ConfigureAwait(false);
        }

        return plan;
    }

    private async Task<BackupEntry?> FindDamagedAsync(PrunePlan plan)
    {
        foreach (BackupEntry link in plan.LastCopies.DistinctBy(entry => entry.Number).SelectMany(entry => entry.Chain))
        {
            if (await inventory.CheckAsync(link.Manifest!).ConfigureAwait(false) is not null)
            {
                return link;
            }
        }

        return null;
    }

    // Yields the backups for which it succeeded. Old chains go first, because their retention locks end first.
    private async IAsyncEnumerable<BackupEntry> DeleteAsync(PrunePlan plan, Func<BackupEntry, Task> delete)
    {
        int refusals = 0;
        foreach (BackupEntry entry in plan.Deleted.OrderBy(entry => entry.Chain.Last().Number)
            .Where(entry => refusals < MaxRefusals && !_stuck.Contains(entry.Number)))
        {
            try
            {
                await delete(entry).ConfigureAwait(false);
                refusals = 0;
            }
            catch (BackupException error)
            {
                _refusal ??= error;
                _stuck.UnionWith(entry.Chain.Select(link => link.Number));
                refusals++;
                continue;
            }

            yield return entry;
        }
    }
}
