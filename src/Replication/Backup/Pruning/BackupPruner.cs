using Replication.Backup.Format;

namespace Replication.Backup.Pruning;

/// <summary>Carries out a <see cref="PrunePlan"/>, after reading the backups that it relies on.</summary>
internal static class BackupPruner
{
    public static async Task<PrunePlan> RunAsync(BackupInventory inventory, PrunePolicy policy, bool isDryRun)
    {
        while (true)
        {
            PrunePlan plan = new(await inventory.ReadAsync().ToListAsync().ConfigureAwait(false), policy);
            if (inventory.Location.ReadWarning is { } unread)
            {
                throw new BackupException(BackupError.Unavailable, $"Nothing was pruned. {unread}");
            }

            if (!plan.Deletions.Any() || await FindDamagedAsync(inventory, plan).ConfigureAwait(false) is not { } bad)
            {
                foreach (int number in isDryRun ? [] : plan.Deletions)
                {
                    await inventory.DeleteAsync(number).ConfigureAwait(false);
                }

                return plan;
            }

            // A schedule then stops building on it. The next plan relies on another backup.
            if (!isDryRun)
            {
                await inventory.UnmarkAsync(bad).ConfigureAwait(false);
            }
        }
    }

    private static async Task<Manifest?> FindDamagedAsync(BackupInventory inventory, PrunePlan plan)
    {
        foreach (BackupEntry link in plan.LastCopies.DistinctBy(entry => entry.Number).SelectMany(entry => entry.Chain))
        {
            if (await inventory.CheckAsync(link.Manifest!).ConfigureAwait(false) is not null)
            {
                return link.Manifest;
            }
        }

        return null;
    }
}
