using Replication.Backup.Format;
using Replication.Kv.Shell;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>The copies that one group is restored from: a full one, and the increments after it in order.</summary>
internal sealed record RestorePlan(GroupCopy Full, GroupCopy[] Increments)
{
    /// <summary>Gets an entry after those of every copy, for reading one without restoring it.</summary>
    public static LogId AnyEntry { get; } = new(new Term(1), new LogIndex(long.MaxValue));

    public GroupState Last => Increments.LastOrDefault(Full).State;

    /// <summary>Gets whether it fills a gap in a partial backup, and may therefore end before the wanted time.
    /// </summary>
    public bool IsLastCopy { get; init; }

    /// <summary>Gets a log's last copies before the wanted time, if its own are later. They give the first record, the
    /// consumers and the retention.</summary>
    public RestorePlan? Earlier { get; init; }

    /// <summary>Gets which records of a log are restored; null for all of its last copy.</summary>
    public LogCut? Cut { get; init; }

    /// <summary>Gets the first position of a log that has a <see cref="LogExtent"/>.</summary>
    public long FirstRecord => (Earlier ?? this).Last.Log!.First;

    public IEnumerable<GroupCopy> Copies => Earlier is null
        ? Increments.Prepend(Full)
        : Earlier.Copies.UnionBy(Increments.Prepend(Full), copy => copy.Files[0].Name);

    /// <summary>Selects the copies of the wanted groups from a chain of backups.</summary>
    public static RestorePlan[] Create(List<Manifest> chain, RestoreOptions options)
    {
        string[] all = [.. chain[^1].Groups.Select(group => group.State.Store).Distinct()];
        if (options.Groups.Except(all).FirstOrDefault() is { } unknown)
        {
            throw OutOfRange($"The backup has no group '{unknown}'. Its groups are: {string.Join(", ", all)}.");
        }

        if (options is { Revision: not null, Timestamp: not null })
        {
            throw Invalid("Give a revision or a time to restore to, not both.");
        }

        RestorePlan[] plans =
        [
            .. from copy in chain[^1].Groups
               where options.Groups.Count == 0 || options.Groups.Contains(copy.State.Store)
               select Of(copy.State.Name, chain, options.Timestamp),
        ];
        if (GroupLayout.FindGap(plans.Select(plan => plan.Last)) is { } gap)
        {
            throw OutOfRange($"A restore to that time {gap}. Select a backup by its number, without a time.");
        }

        return plans;
    }

    /// <summary>Checks that stores can be restored to the wanted point and epoch.</summary>
    public static void Check(RestorePlan[] plans, RestoreOptions options)
    {
        RestorePlan[] stores = Array.FindAll(plans, plan => plan.Last.HistoryId != 0);
        if (options.Revision is not null && Array.Find(stores, plan => plan.Last.Partition?.Count > 1) is { } split)
        {
            throw Invalid(
                $"Each partition of '{split.Last.Store}' has its own revisions. Restore to a time, or leave it out.");
        }

        if (options.Revision is not null && stores.Length != 1)
        {
            throw Invalid(
                $"A revision belongs to one store, but {stores.Length} of the groups have revisions. Select one "
                + "store, or restore to a time.");
        }

        Array.ForEach(stores, store => store.Check(options));
    }

    /// <summary>Tells whether a copy is from after the wanted revision or time.</summary>
    public static bool IsAfterTarget(GroupState copy, RestoreOptions options) =>
        options.Revision < copy.Revision || options.Timestamp?.Value < copy.Timestamp;

    /// <summary>Finds the last backup whose copy of a group without revisions has no change after a time.</summary>
    public static Manifest? FindAt(List<Manifest> backups, GroupState group, long time) => backups.FindLast(backup =>
        backup.Find(group.Name) is { } copy && copy.State.Timestamp <= time && copy.State.Kind == group.Kind
        && (!copy.IsIncremental || copy.State.Log is not null));

    /// <summary>Selects the copies of one group from a chain of backups.</summary>
    public static RestorePlan Of(
        string name, List<Manifest> chain, HybridTimestamp? time = null, bool? isInCatalog = null)
    {
        List<Manifest> backups = chain.FindAll(manifest => manifest.Find(name) is not null);
        Manifest backup = backups[^1];
        GroupState newest = backup.Find(name)!.State;
        if (newest.HistoryId == 0 && time is { Value: long limit })
        {
            // A log's records have their times, so a later copy will do.
            backup = FindAt(backups, newest, limit) ?? (newest.Log is null ? null : backup) ?? throw OutOfRange(
                $"The oldest copy of '{name}' is from {Format(backups[0].Find(name)!.State.Timestamp)}, after "
                + $"{Format(limit)}. Leave the group out.");
        }

        GroupCopy last = backup.Find(name)!;
        List<GroupCopy> copies =
            [last with { State = last.State with { IsInCatalog = isInCatalog ?? newest.IsInCatalog } }];
        while (copies[0].IsIncremental)
        {
            backup = backups.Find(older => older.Number == backup.Parent?.Number) ?? throw new BackupException(
                BackupError.Damaged,
                $"Backup {backup.Number} has changes of '{name}', but builds on no copy of it. Select another backup.");
            copies.Insert(0, backup.Find(name)!);
        }

        return new(copies[0], [.. copies.Skip(1)]);
    }

    private static string Format(long timestamp) => new HybridTimestamp(timestamp).ToUtcText();

    private static BackupException Invalid(string message) => new(BackupError.Invalid, message);

    private static BackupException OutOfRange(string message) =>
        new(BackupError.Invalid, message) { IsOutOfRange = true };

    private void Check(RestoreOptions options)
    {
        (GroupState first, HybridTimestamp? time) = (Full.State, options.Timestamp);
        if (first.Origin is { } history)
        {
            first = first with { Revision = history.OldestRevision, Timestamp = history.OldestTimestamp };
        }

        if (options.Revision < first.Revision || options.Revision > Last.Revision || time?.Value < first.Timestamp
            || (time?.UnixMilliseconds > Last.Position.Timestamp.UnixMilliseconds && !IsLastCopy))
        {
            string wanted = time is { } given ? Format(given.Value) : $"revision {options.Revision}";
            string backup = first.Origin?.Omitted is null ? "This backup" : "This backup omits earlier history, and";
            throw OutOfRange(
                $"Store '{first.Name}' cannot be restored to {wanted}. {backup} covers revisions {first.Revision} "
                + $"to {Last.Revision} ({Format(first.Timestamp)} to {Format(Last.Timestamp)}). Choose a point in "
                + "that range, or select another backup by its number. For a later point, first take a backup.");
        }

        if (options.Epoch <= Last.Position.Epoch || options.Epoch > EpochFloors.Max)
        {
            throw Invalid(
                $"The epoch is {options.Epoch}; for store '{first.Name}' it must be from {Last.Position.Epoch + 1} "
                + $"to {EpochFloors.Max}.");
        }
    }
}
