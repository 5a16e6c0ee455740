using Replication.Diagnostics;
using Replication.Geo;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Sets the copies of deleted stores aside, restores them, and frees them when their time is up. It runs on
/// the catalog's leader.</summary>
internal sealed class KeptCopies(StandbyContext context, GroupSurvey survey, PeerContact contact)
{
    private const int MaxGroupsAtOnce = 256;

    private static readonly TimeSpan OpeningTime = TimeSpan.FromSeconds(3);

    private Dictionary<string, Instant> _dueSince = [];

    private IKeptCatalog Catalog => context.Node.Kept;

    /// <summary>A step of the coverage loop. Returns whether it has tried to change the record.</summary>
    /// <remarks>The names change in the same entry as the record, and so never after a promotion.</remarks>
    public async Task<bool> FollowAsync(
        StandbyRecord record, ClusterFacts own, PeerView primary, CancellationToken cancellationToken)
    {
        ListedStore[] due =
            [.. DeletionRules.Due(record, own, primary.Facts).Where(store => Catalog.MayKeep(store.Groups[0]))];

        // Without a deletion, the primary's list counts only if it is newer than the copy.
        Instant now = context.Now;
        _dueSince = due.ToDictionary(store => store.Name, store => _dueSince.GetValueOrDefault(store.Name, now));
        return await KeepAsync(
            record,
            primary.Facts,
            due.Where(store => record.IsFailingBack
                || primary.SentAt > _dueSince[store.Name] || DeletionRules.IsDeleted(store, own, primary.Facts)),
            store => DeletionRules.Keep(store, own, context.Node.Catalog.UtcUnixMilliseconds),
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A step before a failover: sets aside some copies whose names the primary has reused. Returns whether
    /// it has tried to change the record.</summary>
    /// <remarks>No deletion covers them, so they stay until an operator restores or deletes them.</remarks>
    public Task<bool> SetReplacedAsideAsync(StandbyRecord record, ClusterFacts own, CancellationToken cancellationToken)
    {
        ListedStore[] successors =
            [.. record.Gaps.Where(gap => gap.IsReplaced && !record.Excludes(gap.Store.Name)).Select(gap => gap.Store)];
        return KeepAsync(
            record,
            new(successors, []),
            successors.Select(store => own.FindStore(store.Name)).OfType<ListedStore>(),
            store => DeletionRules.Keep(store, own, context.Node.Catalog.UtcUnixMilliseconds) with { Until = null },
            cancellationToken);
    }

    /// <summary>The loop that frees the copies whose time is up, whatever the cluster's role is by then.</summary>
    public async Task<TimeSpan> RunAsync(CancellationToken cancellationToken)
    {
        if (Catalog.Copies is [])
        {
            return StandbyContext.Idle;
        }

        long now = context.Node.Catalog.UtcUnixMilliseconds;
        foreach (KeptStore kept in Catalog.Copies
            .Where(kept => kept.Copy.KeptUntil?.ToUnixTimeMilliseconds() <= now && context.IsLeader))
        {
            await Catalog.FreeAsync(kept, cancellationToken).ConfigureAwait(false);
            context.Environment.Logger.KeptCopyFreed(kept.Copy.Name);
        }

        return StandbyContext.Interval;
    }

    /// <summary>Gives a kept copy an ordinary name, and excludes that, which makes its groups writable.</summary>
    public async Task RestoreAsync(StandbyRecord record, string kept, string name, CancellationToken cancellationToken)
    {
        if (!Catalog.IsRestored(kept, name))
        {
            KeptStore copy = Array.Find(Catalog.Copies, each => each.Copy.Name == kept) ?? throw new LinkException(
                LinkError.NotFound, $"This cluster has no kept copy '{kept}'. 'standby status' lists them.");
            StandbyRecord next = Excluding(record, name);
            bool isSet = await Catalog
                .TryRestoreAsync(next with { Version = next.Version + 1 }, copy, name, cancellationToken)
                .ConfigureAwait(false);
            context.Refresh();
            if (!isSet)
            {
                throw StandbyChecks.Changed();
            }
        }

        for (Instant end = context.Now + OpeningTime; context.Record.Excludes(name) || !context.Record.IsPaired;)
        {
            ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
            if (own.FindStore(name)?.Groups.All(group => own.Find(group) is { Link: null }) != false)
            {
                return;
            }

            if (context.Now >= end)
            {
                throw new LinkException(
                    LinkError.Unavailable, $"The copy is now '{name}', but it does not serve yet. Repeat the command.");
            }

            await context.DelayAsync(StandbyContext.Interval / 20, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<bool> KeepAsync(
        StandbyRecord record, ClusterFacts primary, IEnumerable<ListedStore> stores, Func<ListedStore, CopyToKeep> keep,
        CancellationToken cancellationToken)
    {
        int groups = 0;
        List<CopyToKeep> batch = [];
        foreach (ListedStore store in stores)
        {
            batch.Add(keep(store));
            groups += store.Partitions ?? 1;
            if (groups >= MaxGroupsAtOnce)
            {
                break;
            }
        }

        if (batch is [])
        {
            return false;
        }

        StandbyRecord next = DeletionRules.After(record, primary, batch.Select(each => each.Name).ToHashSet());
        if (await Catalog.TryKeepAsync(next with { Version = next.Version + 1 }, [.. batch], cancellationToken)
            .ConfigureAwait(false))
        {
            batch.ForEach(store => context.Environment.Logger.CopyKept(store.Name));
        }

        context.Refresh();
        return true;
    }

    private StandbyRecord Excluding(StandbyRecord record, string name)
    {
        if (!record.IsPaired || record.Excludes(name))
        {
            return record;
        }

        if (record.IsFollower)
        {
            throw StandbyChecks.WrongState(
                $"A further standby writes only what is excluded. Run 'standby update --exclude {name}' on "
                + $"{record.Peer} first, or choose a name that is excluded.");
        }

        // The exclusion reaches the primary, and would end the protection of its store of that name.
        if (record.Awaits(name) || (!record.IsSource && contact.View?.Facts.FindStore(name) is not null))
        {
            throw StandbyChecks.WrongState($"The primary has '{name}' again. Restore the copy under another name.");
        }

        return record with
        {
            Excluded = [.. record.Excluded.Append(name).Order(StringComparer.Ordinal)],
            ExclusionsVersion = record.ExclusionsVersion + 1,
        };
    }
}
