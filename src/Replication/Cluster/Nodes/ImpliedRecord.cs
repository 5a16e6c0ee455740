using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Nodes;

/// <summary>Stands in for the record where a cluster has none. It derives the node list from the groups' members, and
/// gives it to the catalog's <see cref="MembershipDriver"/>.</summary>
/// <remarks>Any member does this, because the catalog's leader may have left all other groups.</remarks>
internal sealed class ImpliedRecord(PlacementContext context)
{
    private const int MaxConfirmedGroups = 32;
    private Round? _round;

    /// <summary>Gets or sets whether the catalog may differ, so that it is checked at every step.</summary>
    public bool IsBusy { get; set; }

    /// <summary>Gets the members that the catalog should have. Thread-safe.</summary>
    public static Membership Of(IPlacementNode node, Membership catalog) =>
        MemberLists.MostCommon(ListsOf(node, catalog).Select(each => each.Members), catalog);

    /// <summary>Gets those members; null if the catalog has them, or cannot get them now. Thread-safe.</summary>
    public static Membership? Due(IPlacementNode node, Membership catalog) =>
        catalog.Find(node.Id) is not null && Of(node, catalog) is var wanted
        && (catalog.IsJoint || !wanted.Members.SequenceEqual(catalog.Members))
        && wanted.Members.All(member => catalog.Find(member.Id) is { } old
            ? old.HoldsData == member.HoldsData
            : Speaks(node, member.Id))
            ? wanted
            : null;

    public void Step(GroupStatus catalog)
    {
        if (!IsBusy && !context.IsNewInterval)
        {
            return;
        }

        // The leader accepts a step only while these are still the members. Reading them before the other groups are
        // confirmed therefore keeps a node that lags from undoing a newer change.
        Membership present = catalog.Raft.Membership;
        bool isConfirmed = _round?.IsConfirmed == true;
        Membership? wanted = Due(context.Node, present);
        IsBusy = wanted is not null;
        if (wanted is null || !MembershipDriver.IsCommitted(catalog))
        {
            End(present);
        }
        else if (_round is null || !_round.Present.Equals(present) || !_round.Wanted.Equals(wanted)
            || context.Clock >= _round.EndsAt)
        {
            End(present);
            _round = new Round(present, wanted, new(context, context.Node.CatalogId, Term.Zero))
            {
                EndsAt = context.Clock + context.Settings.ReportLifetime,
            };
            IEnumerable<GroupId> evidence = ListsOf(context.Node, present)
                .Where(each => each.Members.Members.SequenceEqual(wanted.Members)).Select(each => each.Id);
            context.Node.CatchUp([.. evidence.Take(MaxConfirmedGroups)], _round.Confirm);
        }
        else if (isConfirmed && _round.Driver.Proposed is null)
        {
            _round.EndsAt = context.Clock + (context.Settings.Interval / 4);
            _round.Driver.Advance(catalog, _ => wanted.Members);
        }
    }

    private static bool Speaks(IPlacementNode node, NodeId peer) => peer == node.Id
        || node.Transport.Supports(peer, node.State.Version > 0 ? Feature.Placement : Feature.Catalog);

    // Stores that were declared after the cluster grew have too few voters, or none that run, and say nothing about it.
    private static IEnumerable<(GroupId Id, Membership Members)> ListsOf(IPlacementNode node, Membership catalog)
    {
        (GroupId Id, Membership Members)[] lists =
        [
            .. from id in node.ReferenceGroups
               let status = node.StatusOf(id)
               where status is not null && status.Raft.LastLogId != LogId.Zero
               let all = status.Raft.Membership
               select (id, all.Members.All(Counts) ? all : new Membership(all.Members.Where(Counts), all.Outgoing)),
        ];
        int votes = lists.Select(each => each.Members.Members.VoterIds().Count()).DefaultIfEmpty().Max();
        return lists.Where(each => each.Members.Members.VoterIds().Count() == votes);

        // A new learner that never connects must not hold up other changes.
        bool Counts(RaftMember each) => each.Votes || catalog.Find(each.Id) is not null || Speaks(node, each.Id);
    }

    private void End(Membership present)
    {
        if (_round?.Driver.Proposed?.SequenceEqual(present.Members) == true)
        {
            string members = present.Leave().ToString();
            context.Logger.CatalogMembersChanged(members);
        }

        _round = null;
    }

    private sealed class Round(Membership present, Membership wanted, MembershipDriver driver)
    {
        private bool _isConfirmed;

        public Membership Present => present;

        public Membership Wanted => wanted;

        public TimeSpan EndsAt { get; set; }

        public MembershipDriver Driver => driver;

        public bool IsConfirmed => Volatile.Read(ref _isConfirmed);

        public void Confirm() => Volatile.Write(ref _isConfirmed, true);
    }
}
