using Replication.Kv.History;

namespace Replication.Backup.Format;

/// <summary>Keeps a backup of a stale or partial source from hiding an older backup with better data.</summary>
/// <param name="location">The backups.</param>
/// <param name="groups">The groups that matter; empty for all.</param>
internal sealed class BackupRanking(BackupLocation location, IReadOnlyList<string> groups)
{
    /// <summary>Lists a backup and those before it, newest first, without those that an older one supersedes. The
    /// oldest always remains.</summary>
    public async IAsyncEnumerable<Manifest> ListPreferredAsync(Manifest newest)
    {
        await foreach (Manifest backup in location.ReadPastAsync(newest).ConfigureAwait(false))
        {
            if (await FindBetterAsync(backup).ConfigureAwait(false) is null)
            {
                yield return backup;
            }
        }
    }

    /// <summary>Says which older backup supersedes this one, and why; null if none does.</summary>
    public async Task<string?> FindBetterAsync(Manifest backup)
    {
        List<GroupCopy> open = [.. backup.Groups.Where(copy => !backup.IsPreferred && Matters(copy))];
        if (open.Count == 0)
        {
            return null;
        }

        // Lineages do not compete, but a restored edge must not hide the backups of its primary.
        bool isFormerEdge = open.Exists(copy => copy.State.Origin is { IsFormerEdge: true });
        await foreach (Manifest older in (isFormerEdge
            ? location.ReadBeforeAsync(backup.Number)
            : location.ReadLineageAsync(backup.Lineage, backup.Number)).ConfigureAwait(false))
        {
            foreach (GroupState state in open.Select(copy => copy.State))
            {
                if (await CompareAsync(older, backup, state).ConfigureAwait(false) is { } advantage)
                {
                    return $"Backup {older.Number} has {advantage} of '{state.Name}' than backup {backup.Number}, so "
                        + $"a restore skips backup {backup.Number} unless you select it by its number.";
                }
            }

            // A preferred backup was already compared with those before it.
            open.RemoveAll(copy => older.IsPreferred && older.Find(copy.State.Name) is not null);
            if (open.Count == 0)
            {
                break;
            }
        }

        return null;
    }

    /// <summary>Says what a backup may lack.</summary>
    public async Task<List<string>> WarningsForAsync(Manifest backup)
    {
        List<string> warnings = [];
        foreach (GroupState state in backup.Groups.Where(Matters).Select(copy => copy.State))
        {
            CopyOrigin? origin = await location.ReadOriginAsync(backup, state.Name).ConfigureAwait(false);
            warnings.AddRange(origin?.WarningsFor(state.Store).Except(warnings).ToArray() ?? []);
        }

        warnings.AddRange(location.ReadWarning is { } unread ? [unread] : []);
        return groups.Count > 0 ? warnings : [.. warnings, .. backup.Omissions ?? []];
    }

    private static (long HistoryId, long Revision) PointOf(GroupState state) =>
        state.Origin is { } origin ? (origin.HistoryId, origin.Revision) : (state.HistoryId, state.Revision);

    private bool Matters(GroupCopy copy) =>
        PointOf(copy.State).HistoryId != 0 && (groups.Count == 0 || groups.Contains(copy.State.Store));

    private async Task<string?> CompareAsync(Manifest older, Manifest newer, GroupState state)
    {
        (long history, long revision) = PointOf(state);
        (long oldHistory, long oldRevision) = older.Find(state.Name) is { } copy ? PointOf(copy.State) : default;
        if (oldHistory == 0 || HistoryIds.LineageOf(oldHistory) != HistoryIds.LineageOf(history))
        {
            return null;
        }

        // A restore abandons earlier histories on purpose, even if it did not know their epochs.
        bool isRestoredSince = state.Incarnation > GroupState.IncarnationAt(older.CreatedAt);
        string? lead = HistoryIds.EpochOf(oldHistory) > HistoryIds.EpochOf(history) && !isRestoredSince
            ? "a later epoch"
            : oldHistory == history && oldRevision > revision ? "a later state" : null;
        CopyOrigin? now = await location.ReadOriginAsync(newer, state.Name).ConfigureAwait(false);
        byte[] prefix = now?.Prefix ?? [];
        bool isFormerEdge = now is { IsFormerEdge: true };
        if ((lead is null && prefix.Length == 0 && !isFormerEdge)
            || await location.ReadOriginAsync(older, state.Name).ConfigureAwait(false) is not { } before
            || !before.Covers(now)
            || (before.IsFormerEdge && !isFormerEdge && prefix.Length == 0))
        {
            return null;
        }

        return before.Prefix.Length < prefix.Length || (isFormerEdge && before is { IsFormerEdge: false, Prefix: [] })
            ? "more keys"
            : older.Lineage == newer.Lineage ? lead : null;
    }
}
