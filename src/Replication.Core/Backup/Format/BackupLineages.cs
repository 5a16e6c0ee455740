using Replication.Kv.History;

namespace Replication.Backup.Format;

/// <summary>Tells apart the clusters that share a location. A lineage is a cluster and its successors by failover,
/// switchover or recovery; a restore starts another. The first is lineage 0, and each later one has the number of its
/// first backup.</summary>
internal static class BackupLineages
{
    /// <summary>Stands for a lineage that has no backup yet.</summary>
    public const int New = -1;

    // Founding and recoveries count from 1, whereas a restore counts seconds.
    private const int MinRestoredIncarnation = 1_000_000;

    /// <summary>Reads the manifests of one lineage, newest first.</summary>
    public static IAsyncEnumerable<Manifest> ReadLineageAsync(
        this BackupLocation location, int? lineage, int before = int.MaxValue) => location.ReadBeforeAsync(before)
        .TakeWhile(backup => lineage != New && backup.Number >= (lineage ?? 0))
        .Where(backup => backup.Lineage == lineage);

    /// <summary>Finds the lineage that a cluster continues, from the states of its groups.</summary>
    public static async Task<int> FindLineageAsync(this BackupLocation location, IEnumerable<GroupState> groups)
    {
        Dictionary<string, GroupState> states = groups.ToDictionary(state => state.Name);
        HashSet<Guid> directories = [.. states.Values.SelectMany(state => state.Directories ?? [])];
        HashSet<int?> seen = [];
        (int? found, bool hasBranched) = (null, false);
        await foreach (Manifest backup in location.ReadBeforeAsync(int.MaxValue).ConfigureAwait(false))
        {
            // The cluster that took a lineage's newest backup continues it, whatever happened to its stores since.
            bool isSame = directories.Overlaps(backup.Directories);
            bool isOther = !isSame && directories.Count > 0 && backup.Directories.Any();
            bool? continues = seen.Add(backup.Lineage) && isSame ? true : Continues(states, backup, isOther);
            hasBranched |= continues == false;
            found ??= continues == true ? backup.Lineage : null;

            // A restored cluster that became the owner's standby continues both.
            if (backup.Lineage == location.Owner && found is { } other)
            {
                return continues == true ? location.Owner : other;
            }
        }

        // A failed read must not make a restored cluster the owner.
        hasBranched |= location.ReadWarning is not null && states.Values.Any(state => state.Origin?.RestoredAs > 0);
        return found ?? (hasBranched ? New : location.Owner);
    }

    /// <summary>Finds the newest backup of the lineage that a default restore uses, among those before a number.
    /// A lineage gives way only to one that began after its last backup.</summary>
    public static async Task<Manifest?> FindDefaultAsync(this BackupLocation location, int before = int.MaxValue)
    {
        (int owner, Manifest? chosen) = (location.OwnerAt(before - 1), null);
        List<Manifest> others = [];
        await foreach (Manifest newest in
            location.ReadBeforeAsync(before).DistinctBy(backup => backup.Lineage).ConfigureAwait(false))
        {
            if (newest.Lineage == owner)
            {
                chosen = newest;
                break;
            }

            others.Add(newest);
        }

        return others.OrderBy(newest => newest.Lineage)
            .Aggregate(chosen, (best, newest) => best is null || newest.Lineage > best.Number ? newest : best);
    }

    /// <summary>Finds the default backup, and fails if a manifest that could change the choice is unreadable.</summary>
    public static async Task<Manifest?> RequireDefaultAsync(this BackupLocation location)
    {
        Manifest? chosen = await location.FindDefaultAsync().ConfigureAwait(false);
        int first = chosen?.Lineage == location.Owner ? chosen.Number : chosen?.Lineage ?? 0;
        foreach (int number in location.Complete.Where(number => number > first))
        {
            await location.ReadManifestAsync(number).ConfigureAwait(false);
        }

        return chosen;
    }

    /// <summary>Reads a backup and the earlier ones of its lineage, and then those that it took over from.</summary>
    public static async IAsyncEnumerable<Manifest> ReadPastAsync(this BackupLocation location, Manifest newest)
    {
        for (Manifest? head = newest; head is not null;)
        {
            yield return head;
            await foreach (Manifest older in location.ReadLineageAsync(head.Lineage, head.Number).ConfigureAwait(false))
            {
                yield return older;
            }

            head = await location.FindDefaultAsync(Math.Min(head.Lineage ?? 0, head.Number)).ConfigureAwait(false);
        }
    }

    /// <summary>Names the lineages that a restore did not use; null if there are none.</summary>
    public static async Task<string?> DescribeOthersAsync(this BackupLocation location, Manifest chosen)
    {
        List<string> others = await location.ReadBeforeAsync(int.MaxValue).DistinctBy(backup => backup.Lineage)
            .Where(backup => backup.Lineage != chosen.Lineage)
            .Select(backup => $"{NameOf(backup)} up to backup {backup.Number} of {backup.TakenAt:u}")
            .ToListAsync().ConfigureAwait(false);
        return others.Count == 0 ? null
            : $"Backup {chosen.Number} is from {NameOf(chosen)}. The location also has {string.Join(", ", others)}. "
                + "To restore another lineage, select its backup by number.";

        string NameOf(Manifest backup) =>
            $"lineage {backup.Lineage}{(backup.Lineage == location.Owner ? " (the owner)" : "")}";
    }

    // Null means that the two have nothing to compare.
    private static bool? Continues(Dictionary<string, GroupState> states, Manifest backup, bool isOtherCluster)
    {
        bool[] related =
        [
            .. from copy in backup.Groups
               let then = copy.State
               let now = states.GetValueOrDefault(then.Name)
               where now is { History: not 0 } && then.History != 0
                   && HistoryIds.LineageOf(now.History) == HistoryIds.LineageOf(then.History)
               select now.History == then.History || (now.Origin?.RestoredAs ?? 0) == (then.Origin?.RestoredAs ?? 0),
        ];
        if (related.Length > 0)
        {
            return related.Contains(true);
        }

        // Groups without a common history cannot have failed over, so the incarnation decides. A recovery adds one.
        int? incarnation = states.Values.Max(state => (int?)state.Incarnation);
        bool isNext = incarnation - backup.Groups.Max(copy => (int?)copy.State.Incarnation) is 0 or 1;
        return incarnation >= MinRestoredIncarnation ? isNext
            : isNext && !isOtherCluster ? true
            : null;
    }
}
