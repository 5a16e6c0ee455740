using Replication.Backup.Format;

namespace Replication.Backup.Restoring;

/// <summary>The backup that a restore uses, and the copies that it reads.</summary>
internal sealed record RestoreChoice(Manifest Backup, RestorePlan[] Plans)
{
    public IReadOnlyList<string> Warnings { get; private init; } = [];

    /// <summary>Gets whether groups were left out because they are newer than the wanted time.</summary>
    private bool OmitsLaterGroups { get; init; }

    public static async Task<RestoreChoice> MakeAsync(BackupLocation location, RestoreOptions options)
    {
        BackupRanking ranking = new(location, options.Groups);
        int number = options.Backup ?? await location.FindNewestAsync().ConfigureAwait(false);
        int start = number;
        if (options.Backup is null && location.Complete.Contains(number))
        {
            start = (await location.RequireDefaultAsync().ConfigureAwait(false))!.Number;
        }

        Manifest newest = (await location.ReadChainAsync(start).ConfigureAwait(false))[^1];
        RestoreChoice choice = options.Backup is null
            ? await SearchAsync(location, ranking, newest, options).ConfigureAwait(false)
            : await PlanAsync(location, ranking, newest, options).ConfigureAwait(false);
        string? better = await ranking.FindBetterAsync(newest).ConfigureAwait(false);
        List<string> warnings = await ranking.WarningsForAsync(choice.Backup).ConfigureAwait(false);
        warnings.AddRange(choice.Warnings);
        warnings.AddRange(await UnrelatedCopies
            .ForRestoreAsync(location, choice.Backup, choice.Plans.Select(plan => plan.Last))
            .ToListAsync().ConfigureAwait(false));
        warnings.AddRange(await choice.AuthenticateAsync(location, options).ConfigureAwait(false));
        (RestorePlan[] plans, List<string> aboutLogs) =
            await LogAlignment.RunAsync(location, choice, options).ConfigureAwait(false);
        warnings.AddRange(aboutLogs);
        if (options is { Timestamp: { } time, Groups.Count: 0 }
            && await FindDeletedAsync(location, choice.Backup, time).ConfigureAwait(false) is { } deleted)
        {
            warnings.Add(deleted);
        }

        if (options.Backup is null && number < location.LastNumber)
        {
            warnings.Add($"Backup {location.LastNumber} was skipped, because it is still running or was interrupted.");
        }

        if (options.Backup is null
            && await location.DescribeOthersAsync(choice.Backup).ConfigureAwait(false) is { } others)
        {
            warnings.Add(others);
        }

        return choice with { Plans = plans, Warnings = better is null ? warnings : [better, .. warnings] };
    }

    // Going back in time does not bring back a group that was deleted as a whole.
    private static async Task<string?> FindDeletedAsync(BackupLocation location, Manifest chosen, HybridTimestamp time)
    {
        Manifest? before = await FindBeforeAsync(location, chosen, time).ConfigureAwait(false);
        string[] names =
        [
            .. (before?.Groups ?? []).Where(copy => chosen.Find(copy.State.Name) is null)
                .Where(copy => !chosen.Lacks(copy.State.Store))
                .Select(copy => copy.State.Store).Distinct(),
        ];
        return names.Length == 0 ? null
            : $"Backup {before!.Number}, the last before that time, has groups that were not restored: "
                + $"{string.Join(", ", names)}. To restore them, select that backup by its number.";
    }

    private static ValueTask<Manifest?> FindBeforeAsync(BackupLocation location, Manifest last, HybridTimestamp time) =>
        location.ReadPastAsync(last).Skip(1)
            .FirstOrDefaultAsync(backup => backup.TakenAt.ToUnixTimeMilliseconds() <= time.UnixMilliseconds);

    // Takes the newest backup that fits the options. If none does, the error is that of the newest.
    private static async Task<RestoreChoice> SearchAsync(
        BackupLocation location, BackupRanking ranking, Manifest newest, RestoreOptions options)
    {
        (RestoreChoice? found, BackupException? refusal) = (null, null);
        await foreach (Manifest backup in ranking.ListPreferredAsync(newest).ConfigureAwait(false))
        {
            try
            {
                if (found is null || found.YieldsTo(backup, options))
                {
                    found = await PlanAsync(location, ranking, backup, options).ConfigureAwait(false);
                }
                else if (found.OmitsLaterGroups && backup.Lineage == found.Backup.Lineage
                    && Array.TrueForAll(found.Plans, plan => backup.Find(plan.Last.Name) is not null))
                {
                    // A store that was created again since that time may still be in an older backup.
                    RestoreChoice older = await PlanAsync(location, ranking, backup, options).ConfigureAwait(false);
                    found = older.Plans.Length > found.Plans.Length ? older : found;
                }
            }
            catch (BackupException error) when (error.IsOutOfRange
                || (!error.IsOutage && (found?.OmitsLaterGroups ?? refusal is not null)))
            {
                refusal ??= error;
                if (error.IsRefusal)
                {
                    location.NoteUnreadable(error);
                }
            }

            if (found is not null && options.Timestamp is null)
            {
                break;
            }
        }

        if (found is null && location.ReadWarning is { } unread)
        {
            // An unreadable backup may have what was asked for.
            refusal = new(refusal!.Error, $"{refusal.Message} {unread}") { IsOutOfRange = refusal.IsOutOfRange };
        }

        return found ?? throw refusal!;
    }

    private static async Task<RestoreChoice> PlanAsync(
        BackupLocation location, BackupRanking ranking, Manifest backup, RestoreOptions options)
    {
        List<Manifest> chain = await ReadChainAsync(location, ranking, backup, options).ConfigureAwait(false);
        string[] present = [.. backup.Groups.Select(copy => copy.State.Store).Distinct()];
        string[] later = options is { Timestamp: { } time, Groups.Count: 0 }
            ? LaterGroups.Find(chain, await FindBeforeAsync(location, backup, time).ConfigureAwait(false), time)
            : [];
        later = later.Length < present.Length ? later : [];
        ILookup<bool, string> wanted =
            (options.Groups.Count > 0 ? options.Groups : present.Concat(backup.Missing ?? [])).Except(later)
            .ToLookup(backup.Lacks);
        List<RestorePlan> plans =
            [.. wanted.Contains(false) ? RestorePlan.Create(chain, options.WithGroups([.. wanted[false]])) : []];
        List<string> warnings = later.Length == 0 ? []
            : [$"These groups are new, and have no copy from that time, so they were left out: {Join(later)}."];
        foreach (string store in wanted[true])
        {
            RestoreOptions one = options.WithGroups([store]);
            Manifest? last = await ranking.ListPreferredAsync(backup)
                .FirstOrDefaultAsync(older => Array.Exists(older.Groups, copy => copy.State.Store == store))
                .ConfigureAwait(false);
            warnings.Add($"Backup {backup.Number} is partial, and lacks '{store}'. " + (last is null
                ? "No earlier backup has it, so it was left out."
                : $"Its last copy was used, from backup {last.Number} of {last.TakenAt:u}."));
            if (last is not null || options.Groups.Count > 0)
            {
                // A named group must exist, and must reach the wanted time.
                chain = await ReadChainAsync(location, ranking, last ?? backup, one).ConfigureAwait(false);
                plans.AddRange(
                    RestorePlan.Create(chain, one).Select(each => each with { IsLastCopy = options.Groups is [] }));
            }
        }

        RestorePlan[] ordered = [.. plans.OrderBy(plan => plan.Last.Name, StringComparer.Ordinal)];
        RestorePlan.Check(ordered, options);
        return new(backup, ordered) { Warnings = warnings, OmitsLaterGroups = later.Length > 0 };

        static string Join(string[] names) => string.Join(", ", names);
    }

    // Reads the backups that the restore of one may need, oldest first.
    private static async Task<List<Manifest>> ReadChainAsync(
        BackupLocation location, BackupRanking ranking, Manifest backup, RestoreOptions options)
    {
        List<Manifest> chain = [];
        foreach (Manifest link in await location.ReadChainAsync(backup.Number).ConfigureAwait(false))
        {
            GroupCopy[] copies = [.. link.Groups];
            for (int i = 0; i < copies.Length; i++)
            {
                GroupState state = copies[i].State;
                if (!copies[i].IsIncremental && RestorePlan.IsAfterTarget(state, options))
                {
                    CopyOrigin? origin = await location.ReadOriginAsync(link, state.Name).ConfigureAwait(false);
                    copies[i] = copies[i] with { State = state with { Origin = origin } };
                }
            }

            chain.Add(link with { Groups = copies });
        }

        // Groups without revisions cannot be rewound, so they may need a copy from before the chain.
        await foreach (Manifest older in ranking.ListPreferredAsync(chain[0])
            .TakeWhile(_ => Array.Exists(backup.Groups, NeedsOlderCopy)).ConfigureAwait(false))
        {
            if (older.Number < chain[0].Number)
            {
                chain.Insert(0, older);
            }
        }

        foreach (GroupState log in backup.Groups.Select(copy => copy.State)
            .Where(state => options.Groups.Count == 0 || options.Groups.Contains(state.Store))
            .Where(state => state.Kind == GroupKind.ReplicatedLog))
        {
            // That copy may be an increment of an earlier chain.
            if (options.Timestamp is { Value: long time } && RestorePlan.FindAt(chain, log, time) is { } found
                && found.Find(log.Name)!.IsIncremental)
            {
                List<Manifest> earlier = await location.ReadChainAsync(found.Number).ConfigureAwait(false);
                chain = [.. chain.UnionBy(earlier, link => link.Number).OrderBy(link => link.Number)];
            }
        }

        return chain;

        bool NeedsOlderCopy(GroupCopy copy) => copy.State.HistoryId == 0 && options.Timestamp is { Value: long time }
            && !chain.Exists(link => link.Find(copy.State.Name)?.State.Timestamp <= time);
    }

    // Opens every backup that the restore reads, so that a wrong key fails before anything is written.
    private async Task<string[]> AuthenticateAsync(BackupLocation location, RestoreOptions options)
    {
        IEnumerable<int> used = Plans.SelectMany(plan => plan.Copies).SelectMany(copy => copy.Files)
            .Select(location.BackupOf).Append(Backup.Number).Distinct().OrderDescending();
        int? plain = null;
        foreach (int number in used)
        {
            if (options.Backup is null)
            {
                await DowngradeCheck.RunAsync(location, number).ConfigureAwait(false);
            }

            if (await location.UnlockAsync(number).ConfigureAwait(false) is null)
            {
                plain ??= number;
            }
        }

        return plain is null || location.Keys is null ? []
            : [$"Backup {plain} is not encrypted, so the key cannot show that nobody changed or replaced it."];
    }

    // A restore or failover after the wanted time may have dropped writes from before it. A backup of the history that
    // was live at that time still has them. A later epoch in another lineage is no predecessor, but a trial restore.
    private bool YieldsTo(Manifest older, RestoreOptions options) =>
        Array.TrueForAll(Plans, plan => older.Find(plan.Last.Name) is not null)
        && Array.Exists(Plans, plan => older.Find(plan.Last.Name)!.State is { HistoryId: not 0 } state
            && state.HistoryId != plan.Last.HistoryId && state.Origin?.IsCurrent != false
            && (older.Lineage == Backup.Lineage || state.Position.Epoch <= plan.Last.Position.Epoch)
            && state.Timestamp >= options.Timestamp?.Value);
}
