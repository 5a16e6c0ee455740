using Replication.Backup.Format;
using Replication.Kv.Shell;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>The copies that one group is restored from: a full one, and the increments after it in order.</summary>
internal sealed record RestorePlan(GroupCopy Full, GroupCopy[] Increments)
{
    public GroupState Last => Increments.LastOrDefault(Full).State;

    /// <summary>Checks the options against a chain of backups, before anything is written.</summary>
    public static RestorePlan[] Create(List<Manifest> chain, RestoreOptions options)
    {
        string[] all = Array.ConvertAll(chain[^1].Groups, group => group.State.Name);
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
            .. from name in all
               where options.Groups.Count == 0 || options.Groups.Contains(name)
               select Of([.. chain.Select(manifest => manifest.Find(name)).OfType<GroupCopy>()], options.Timestamp),
        ];
        RestorePlan[] stores = Array.FindAll(plans, plan => plan.Last.HistoryId != 0);
        if (options.Revision is not null && stores.Length != 1)
        {
            throw Invalid(
                $"A revision belongs to one store, but {stores.Length} of the groups have revisions. Select one "
                + "store, or restore to a time.");
        }

        Array.ForEach(stores, store => store.Check(options));
        return plans;
    }

    /// <summary>Tells whether a copy is from after the wanted revision or time.</summary>
    public static bool IsAfterTarget(GroupState copy, RestoreOptions options) =>
        options.Revision < copy.Revision || options.Timestamp?.Value < copy.Timestamp;

    private static RestorePlan Of(GroupCopy[] copies, HybridTimestamp? time)
    {
        if (copies[^1].State.HistoryId == 0 && time is { Value: long limit })
        {
            GroupState newest = copies[^1].State;
            GroupCopy found = Array.FindLast(
                copies, copy => copy.State.Timestamp <= limit && copy.State.Kind == newest.Kind && !copy.IsIncremental)
                ?? throw OutOfRange(
                    $"The oldest copy of '{copies[0].State.Name}' is from {Format(copies[0].State.Timestamp)}, after "
                    + $"{Format(limit)}. Leave the group out.");
            return new(found with { State = found.State with { IsInCatalog = newest.IsInCatalog } }, []);
        }

        int full = Array.FindLastIndex(copies, copy => !copy.IsIncremental);
        return new(copies[full], copies[(full + 1)..]);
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
            || time?.UnixMilliseconds > Last.Position.Timestamp.UnixMilliseconds)
        {
            string wanted = time is { } given ? Format(given.Value) : $"revision {options.Revision}";
            throw OutOfRange(
                $"Store '{first.Name}' cannot be restored to {wanted}. This backup covers revisions {first.Revision} "
                + $"to {Last.Revision} ({Format(first.Timestamp)} to {Format(Last.Timestamp)}). Choose a point in "
                + "that range, or select another backup by its number.");
        }

        if (options.Epoch <= Last.Position.Epoch || options.Epoch > EpochFloors.Max)
        {
            throw Invalid(
                $"The epoch is {options.Epoch}; for store '{first.Name}' it must be from {Last.Position.Epoch + 1} "
                + $"to {EpochFloors.Max}.");
        }
    }
}
