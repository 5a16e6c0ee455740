using Replication.Geo;
using Replication.Geo.State;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Gives the standby every store and log of the primary, and notes what it cannot copy. One loop runs the
/// rounds, on the catalog's leader.</summary>
internal sealed class CoverageLoop(
    StandbyContext context, GroupSurvey survey, PeerContact contact, ArbiterClient arbiter, KeptCopies kept)
{
    // Each batch makes the catalog's agents go over all groups.
    private const int ParallelCreations = 64;

    private readonly Dictionary<string, string> _failures = new(StringComparer.Ordinal);

    /// <summary>Gets the groups as of the last round; null on other nodes than the leader.</summary>
    public ClusterFacts? Last { get; private set; }

    public async Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (!record.IsPaired || !context.IsLeader)
        {
            Last = null;
            return record.IsPaired ? StandbyContext.Interval : StandbyContext.Idle;
        }

        ClusterFacts own = Last = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        PeerView? view = contact.View is { Record.IsSource: true } last && last.Record.Epoch == record.Epoch
            && record.Role == GeoRole.Standby
                ? last
                : null;
        if (view is not null && await kept.FollowAsync(record, own, view, cancellationToken).ConfigureAwait(false))
        {
            return context.Record.Version > record.Version ? TimeSpan.Zero : StandbyContext.Interval;
        }

        StandbyRecord next = Review(record, own, view?.Facts);
        if (!next.IsArmed
            && (view is null ? IsLeased(next, own) : StandbyRules.MayArm(next, view.Record, view.Facts, own))
            && await IsKnownAsync(record, cancellationToken).ConfigureAwait(false))
        {
            next = next with { IsArmed = true };
        }

        // The record names a store before it exists here, so that no failover finds it empty and unmarked.
        if (!ReferenceEquals(next, record))
        {
            await context.TrySetAsync(next, cancellationToken).ConfigureAwait(false);
            return TimeSpan.Zero;
        }

        ListedStore[] missing =
        [
            .. record.Awaited.Where(store => !NameSets.Of(own.Stores).Contains(store.Name)
                && context.Node.RefusalOf(store) is null
                && (record.IsSource || view?.Facts.Find(store.Groups[0]) is { Link: not null })),
        ];
        foreach (ListedStore[] some in missing.Chunk(ParallelCreations))
        {
            string?[] errors = await Task.WhenAll(some.Select(store => TryCreateAsync(store, cancellationToken)))
                .ConfigureAwait(false);
            foreach ((ListedStore store, string? error) in some.Zip(errors).Where(each => each.Second is not null))
            {
                _failures[store.Name] = error!;
            }
        }

        return record is { Awaited: [], IsFailingBack: false } || record.Gaps.Length > 0
            ? StandbyContext.Interval
            : context.Paced(StandbyContext.Interval / 4);
    }

    // A group takes the terms once its nodes have their leases, so arming the primary then stops no writes.
    private bool IsLeased(StandbyRecord record, ClusterFacts own) =>
        record is { Role: GeoRole.Primary, Terms: { Arbiter: not null, Number: var terms } }
        && context.Environment.Cluster.HasLease(terms, context.Now)
        && own.Groups.All(group => group.LeaseTerms == terms || record.Excludes(group.Name)
            || group is { HasData: false } or { Link: null, Problem: not null });

    private StandbyRecord Review(StandbyRecord record, ClusterFacts own, ClusterFacts? primary)
    {
        ILookup<string, ListedStore> present = own.Stores.ToLookup(store => store.Name);

        // A group that has no leader for a moment has not lost its link.
        ListedStore[] awaited =
        [
            .. Coverage.Awaited(record, primary, own).Where(store => record.Awaits(store.Name)
                || !present.Contains(store.Name) || store.Groups.Any(name => own.Find(name) is { Link: null })),
        ];
        CopyGap[] gaps = primary is null
            ? Array.FindAll(
                record.Gaps,
                gap => !record.Excludes(gap.Store.Name)
                    && (!record.IsSource || NameSets.Of(awaited).Contains(gap.Store.Name)))
            :
            [
                .. from store in primary.Stores
                   where !record.Excludes(store.Name)
                   let isReplaced = IsReplaced(store, record, own, primary)
                   let reason = Coverage.GapOf(store, primary, present[store.Name].FirstOrDefault())
                       ?? (isReplaced ? Coverage.Replaced : null)
                       ?? context.Node.RefusalOf(store)
                       ?? (present.Contains(store.Name) ? null : _failures.GetValueOrDefault(store.Name))
                   where reason is not null
                   select new CopyGap(store, reason) { IsReplaced = isReplaced },
            ];
        StandbyRecord next = awaited.SequenceEqual(record.Awaited) && gaps.SequenceEqual(record.Gaps)
            ? record
            : record with { Awaited = awaited, Gaps = gaps };
        if (record.IsFailingBack && primary is not null && !Coverage.FailingBack(record, own, primary).Any())
        {
            next = next with { IsFailingBack = false };
        }

        return StandbyRules.Follow(record.Self!, context.Node.Addresses) is var self && self != record.Self
            ? next with { Self = self }
            : next;
    }

    // A failback replaces unrelated data by itself, so it opens no such gap.
    private bool IsReplaced(ListedStore store, StandbyRecord record, ClusterFacts own, ClusterFacts primary)
    {
        bool wasSo = Array.Exists(record.Gaps, gap => gap.IsReplaced && gap.Store.Name == store.Name);
        return (wasSo || !record.IsFailingBack) && DeletionRules.HasOtherCopy(store, own, primary, wasSo)
            && context.Node.Kept.MayKeep(own.FindStore(store.Name)!.Groups[0]);
    }

    private async Task<bool> IsKnownAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        try
        {
            ArbiterClaim? owner = await arbiter.ReadAsync(record.Terms, cancellationToken).ConfigureAwait(false);
            return owner?.Epoch >= record.Epoch;
        }
        catch (LinkException)
        {
            // New stores are copied without the arbiter too, and the primary reports its outage.
            return false;
        }
    }

    private async Task<string?> TryCreateAsync(ListedStore store, CancellationToken cancellationToken)
    {
        try
        {
            await context.Node.CreateAsync(store, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (Exception error) when (error is ReplicationException or ArgumentException)
        {
            bool lacksRoom = error is CatalogException { Error: CatalogError.LimitReached }
                && context.Node.Kept.Copies is not [];
            return error is QuorumUnavailableException ? null
                : $"The standby cannot create it. {error.Message}"
                    + (lacksRoom ? " Its kept copies count too. Delete those that you no longer need." : "");
        }
    }
}
