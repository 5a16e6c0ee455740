using Replication.Groups.Recovering;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery;

/// <summary>Decides which groups a recovery touches, and how each continues. It is a pure function.</summary>
internal static class RecoveryPlanner
{
    /// <exception cref="ClusterException">The operator must change something first.</exception>
    public static RecoveryPlan Plan(Survivors survivors, long number)
    {
        if (!survivors.Placement.HasRecord || !survivors.Catalog.HasRecord)
        {
            throw Refusal(
                "The cluster has no record yet, which needs every node to run this release once. Use 'replication "
                + "recover-quorum' on one stopped node instead.");
        }

        SurvivingGroup catalog = survivors.CatalogGroup is { Newest: not null } found ? found
            : throw Refusal("No surviving node holds data. Restore a backup with 'replication backup restore'.");

        // An interrupted plan may have left its groups with one voter, and unrecorded.
        Dictionary<GroupId, GroupPlan> pending = (survivors.PendingPlan?.Groups ?? []).ToDictionary(each => each.Id);
        List<GroupPlan> groups = [];
        foreach (SurvivingGroup group in survivors.Groups)
        {
            if (!group.HasMajority() || pending.ContainsKey(group.Id)
                || survivors.Placement.Find(group.Id) is { Nodes.Count: 0 })
            {
                groups.Add(PlanGroup(survivors, group, pending.GetValueOrDefault(group.Id)?.Target));
            }
            else if (group.Members.Members.Count > 0 && group.Newest!.Is(ReplicaTraits.UnableWithSurvivors))
            {
                throw RuleRefusal(group);
            }
        }

        // An uncommitted entry may have added a learner, which would then never get the record.
        IEnumerable<RaftMember> appliers = groups.Find(group => group.Id == catalog.Id)?.FirstMembers.Members
            ?? catalog.Members.Members.Where(member => member.Role == MemberRole.Voter);
        return new RecoveryPlan(number, survivors.Lost, [.. appliers.Select(member => member.Id)], groups);
    }

    public static ClusterException Refusal(string message) => new(ClusterError.Refused, message);

    public static string LacksCode(NodeId node, string group) =>
        $"Node {node} has the log of '{group}', but not its code. Start that node with a version of the application "
        + "that defines the group.";

    public static string TooLateToCancel(NodeId node) =>
        $"The recovery can no longer be cancelled, because node {node} has passed the point at which the lost nodes "
        + "are told to stop. Finish it with 'replication recover'.";

    /// <summary>Says which groups a plan leaves unavailable because of damage, and what can still save them.</summary>
    public static IEnumerable<string> ExplainDamage(Survivors survivors, RecoveryPlan plan) =>
        from planned in plan.Groups
        where planned.Source.IsNone
        join held in survivors.Groups on planned.Id equals held.Id
        from replica in held.Replicas
        where replica.Is(ReplicaTraits.Damaged)
        select $"'{planned.Name}' is not recovered, because its replica on node {replica.Node} is damaged. To keep "
            + "what is intact in it, stop that node and run 'replication salvage' first."
            + (held.ChooseSource() is { } older
                ? $" To continue from the older replica on node {older.Node}, name node {replica.Node} as lost too."
                : "");

    private static GroupPlan PlanGroup(Survivors survivors, SurvivingGroup group, Membership? earlier)
    {
        GroupPlan plan = new(group.Id, group.Record.Name, survivors.NextGenerationOf(group));
        if (survivors.Nodes.FirstOrDefault(node => node.Value.Dormant.Contains(group.Id)).Key is { IsNone: false } idle)
        {
            throw Refusal(LacksCode(idle, plan.Name));
        }

        if (group.ChooseSource() is not { } source)
        {
            return plan;
        }

        if (source.Is(ReplicaTraits.UnableAlone))
        {
            throw RuleRefusal(group);
        }

        // The other replicas of an unplaced group keep their state, so it must be part of the new history. If only a
        // damaged one has it, this group waits for the operator, and the others go on.
        if (!plan.IsPlaced && !source.Holds(group.Committed))
        {
            return plan;
        }

        // The catalog's uncommitted entries could contradict what a survivor has heard from a later leader.
        return plan with
        {
            Source = source.Node,
            Kept = group.Record.IsCatalog ? source.Committed : source.Last,
            Committed = source.Committed,
            WrittenAt = source.WrittenAt,
            Target = TargetOf(survivors, group, plan.IsPlaced ? [source] : group.Replicas, source.Node, earlier),
            Command = group.Record.IsCatalog ? CatalogReconciler.CommandOf(survivors, source.Node) : [],
        };
    }

    // The surviving members keep their roles. Every survivor belongs to the catalog.
    private static Membership TargetOf(
        Survivors survivors, SurvivingGroup group, IEnumerable<ReplicaFacts> replicas, NodeId source,
        Membership? earlier)
    {
        List<RaftMember> members = [];
        foreach (ReplicaFacts replica in replicas)
        {
            RaftMember? listed = earlier?.Find(replica.Node) ?? group.Members.Find(replica.Node);
            RaftMember member = listed ?? survivors.FindMember(replica.Node) ?? new RaftMember(replica.Node);
            if (replica.Node == source)
            {
                members.Add(member with { Role = MemberRole.Voter });
            }
            else if (listed is not null && !replica.Is(ReplicaTraits.Damaged))
            {
                members.Add(member);
            }
            else if ((listed is not null || group.Record.IsCatalog) && !replica.Is(ReplicaTraits.Witness))
            {
                members.Add(member with { Role = MemberRole.Learner });
            }
        }

        // Raft adds a witness only while the other voters are a majority.
        int voters = members.Count(member => member.Role == MemberRole.Voter);
        return new Membership(
            members.Where(m => m.HoldsData).Concat(members.Where(m => !m.HoldsData).Take(voters - 1)));
    }

    private static ClusterException RuleRefusal(SurvivingGroup group) => Refusal(
        $"The commit rule of '{group.Record.Name}' needs replicas that it will not have. Restart the surviving nodes "
        + "without the rule, recover, and set it again once the group has its replicas.");
}
