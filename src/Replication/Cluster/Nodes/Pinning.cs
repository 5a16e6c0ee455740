using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Applies the reports of unplaced groups. An operator's change to some groups pins them, and a change to all
/// updates the node list.</summary>
internal static class Pinning
{
    /// <summary>Returns the same roster if the report is obsolete.</summary>
    public static Roster Apply(Roster roster, ReportMembers report)
    {
        if (roster.Find(report.Group) is not { } old || old.Generation != report.Generation
            || report.At.Term < old.ReportedAt.Term)
        {
            return roster;
        }

        Membership members = report.Members;
        bool isChosen = old.IsKnown
            && (report.IsReverted || !(members.Equals(old.Members) || members.Equals(old.Next)));
        bool isGranted = !isChosen && report.NodesGeneration == roster.Generation;
        UnplacedGroup group = old with
        {
            IsPinned = old.IsPinned && (old.IsKnown || !members.Equals(roster.ActiveMembers())),
            Members = members,
            Next = isGranted ? report.Next : null,
            Generation = old.Generation + 1,
            ReportedAt = report.At,
            Evicted = old.Evicted.Intersect(members.Ids()),
        };
        return UnpinIfAllAgree(roster, isChosen ? Choose(roster, old, group, report) : roster.With(group));
    }

    /// <summary>Removes the pins after a change that leaves every group with the members of the node list.</summary>
    public static Roster UnpinIfAllAgree(Roster before, Roster after)
    {
        if (ReferenceEquals(before, after) || (after.Edited.IsEmpty && !after.Groups.Values.Any(each => each.IsPinned)))
        {
            return after;
        }

        // A pinned group is the most likely to differ, and every report of a node change comes here.
        Membership nodes = after.ActiveMembers();
        return after.Groups.Values.Where(group => group.IsPinned).Concat(after.Groups.Values)
            .All(group => group.Members.Equals(nodes)) ? UnpinEqual(after) : after;
    }

    private static Roster Choose(Roster roster, UnplacedGroup old, UnplacedGroup group, ReportMembers report)
    {
        (Membership members, Membership nodes) = (group.Members, roster.ActiveMembers());
        Membership before = report.IsReverted ? old.Next ?? old.Members : old.Members;

        // A voter of the cluster joins a group as a learner first, which is no request to demote it.
        NodeId[] changed =
        [
            .. before.Ids().Union(members.Ids()).Where(id => members.Find(id) != before.Find(id)
                && !(before.Find(id) is null && !members.IsVoter(id) && nodes.IsVoter(id))),
        ];
        roster = roster.With(group with
        {
            IsPinned = !members.Equals(nodes),
            Evicted = group.Evicted.Except(changed),
        });
        roster = roster with { Edited = roster.Edited.Union(changed) };
        UnplacedGroup[] all = [.. roster.Groups.Values.Where(each => !report.Dormant.Contains(each.Id))];
        bool isEverywhere = all.Length > 0 && changed.Any(id => members.Find(id) != nodes.Find(id))
            && all.All(each => each.IsPinned && changed.All(id => each.Members.Find(id) == members.Find(id)));
        return isEverywhere ? Adopt(roster, all) : roster;
    }

    // Some groups may have had their own members before. The largest one is the best model of the cluster.
    private static Roster Adopt(Roster roster, UnplacedGroup[] groups)
    {
        Membership model = groups.Select(group => group.Members)
            .MaxBy(list => (list.Members.VoterIds().Count(), list.Members.Count))!;
        RaftMember[] nodes =
        [
            .. roster.ActiveMembers().Members.Where(node => !roster.Edited.Contains(node.Id)),
            .. model.Members.Where(node => roster.Edited.Contains(node.Id)),
        ];
        return UnpinEqual(roster.Apply(roster.ChangeTo(nodes, isChosen: true)));
    }

    private static Roster UnpinEqual(Roster roster)
    {
        Membership nodes = roster.ActiveMembers();
        return roster.Groups.Values.Where(group => group.IsPinned && group.Members.Equals(nodes))
            .Aggregate(roster with { Edited = [] }, (next, group) => next.With(group with { IsPinned = false }));
    }
}
