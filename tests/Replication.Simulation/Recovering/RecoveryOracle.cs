using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Recovery;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation.Placing;

namespace Replication.Simulation.Recovering;

/// <summary>Checks a recovery against the replicas and disks, independently of its planner.</summary>
internal sealed class RecoveryOracle(RecoveryWorld world)
{
    private readonly SortedDictionary<long, Account> _groups = [];
    private readonly Dictionary<long, byte[]> _plans = [];

    public int Writes { get; private set; }

    public int RecoveredGroups { get; private set; }

    /// <summary>Gets or sets whether lost nodes may now replay what the recovery has cut off.</summary>
    public bool HasEnded { get; set; }

    public void Applied(NodeId node, GroupRecord group, int position, long value)
    {
        Dictionary<int, long> history = AccountOf(group.Id).History;
        if (!HasEnded && !history.TryAdd(position, value) && history[position] != value)
        {
            world.Violate("one-history", $"node {node} applies another command at position {position} of {group.Name}");
        }
    }

    public void Acknowledged(GroupRecord group, long value, LogId id, Term term)
    {
        Writes++;
        AccountOf(group.Id).Acknowledged.Add((value, id, IsInOwnTerm: id.Term == term));
        if (AccountOf(group.Id).IsLost)
        {
            world.Violate("lost-group-serves", $"{group.Name} has no survivor, but acknowledges a write");
        }
    }

    /// <summary>The first saved copy of a plan declares what may be lost.</summary>
    public void Saved(RecoveryProgress progress)
    {
        if (progress.Plan is not { } plan)
        {
            return;
        }

        byte[] bytes = RecoveryCodec.WriteFile(0, RecoveryProgress.None with { Plan = plan });
        if (!_plans.TryAdd(plan.Number, bytes))
        {
            Require(
                bytes.AsSpan().SequenceEqual(_plans[plan.Number]), "one-plan", $"recovery {plan.Number} has two plans");
            return;
        }

        foreach (RecoveryNode node in world.Survivors)
        {
            bool isFenced = RecoveryProgress.Read(node.Disk.DurableImage(), 1).Refused.IsSupersetOf(plan.Lost);
            Require(isFenced, "fence-first", $"there is a plan, but the disk of node {node.Id} admits a lost node");
        }

        foreach (GroupPlan group in plan.Groups)
        {
            Declare(plan, group);
        }
    }

    /// <summary>During a recovery, no data replica may have a vote before it has the recovered log.</summary>
    public void CheckVoters()
    {
        foreach (RecoveryProcess source in world.Running.Where(process => process.Progress.IsUnfinished))
        {
            foreach (GroupPlan group in source.Progress.Plan?.Groups.Where(each => each.Source == source.Id) ?? [])
            {
                Term hold = RecoveryTerms.HoldOf(source.Progress.Number);
                if (source.Hosted.Find(group.Id)?.Group.Raft is { } raft && raft.LastLogId.Term > hold
                    && ReplicasOf(group.Id).FirstOrDefault(each => raft.Membership.IsVoter(NodeOf(each))
                        && each.Group.Raft.LastLogId.Term <= hold) is { } early
                    && world.Running.All(process => process.Progress.IsUnfinished))
                {
                    world.Violate(
                        "rebuilt-before-voting", $"node {NodeOf(early)} votes in {group.Name} with its old log");
                }
            }
        }
    }

    /// <summary>Tells what differs from the intended state; null if nothing does.</summary>
    public string? FindUnsettled()
    {
        if (world.Survivors.Any(node => node.Process is not { Progress.IsUnfinished: false })
            || LeaderOf(world.Catalog.Id) is not { } coordinator)
        {
            return "a survivor has not finished, or the catalog has no leader";
        }

        RecoveryProcess leader = world.Running.First(process => process.Id == NodeOf(coordinator));
        PlacementState state = leader.Applied.Placement;
        GroupId[] changes = [.. leader.Applied.State.Changes.Select(change => change.Group.Id)];
        if (world.Running.FirstOrDefault(each => each.Known.Placement.Version > state.Version
            || !each.Known.Catalog.Changes.Select(change => change.Group.Id).SequenceEqual(changes)) is { } other)
        {
            return $"node {other.Id} knows another catalog than its leader";
        }

        return !state.LostNodes.SequenceEqual(world.Nodes.Where(node => node.IsLost).Select(node => node.Id))
            ? "the record does not list the lost nodes"
            : world.Running.SelectMany(process => process.Replicas)
                .Concat(leader.Applied.State.Groups.Values.Select(change => change.Group)).DistinctBy(group => group.Id)
                .Select(group => FindUnsettled(state, group) is { } problem ? $"{group.Name} {problem}" : null)
                .FirstOrDefault(problem => problem is not null);
    }

    /// <summary>Checks the data of a settled cluster.</summary>
    public void CheckEnd()
    {
        foreach ((long id, Account account) in _groups)
        {
            if (LeaderOf(new(id)) is not { Group: var group, Values: var values })
            {
                continue;
            }

            Require(
                !account.Acknowledged.Select(write => write.Value).Except(values).Any(), "lost-write",
                $"{group.Name} lacks an acknowledged write that no recovery had to lose");
            Require(
                ReplicasOf(group.Id).Where(each => group.Raft.Membership.Find(NodeOf(each)) is not null)
                    .All(each => each.Values.SequenceEqual(values)),
                "one-history", $"the replicas of {group.Name} differ");
            Require(
                RecoveryTerms.NumberOf(group.Raft.CurrentTerm) == account.Number, "new-epoch",
                $"{group.Name} is in term {group.Raft.CurrentTerm} after recovery {account.Number}");
        }
    }

    private static NodeId NodeOf(RecoveryReplica replica) => replica.Group.Config.NodeId;

    private void Declare(RecoveryPlan plan, GroupPlan group)
    {
        Account account = AccountOf(group.Id);
        RecoveryReplica[] members =
        [
            .. ReplicasOf(group.Id).Where(each => each.Group.Raft is var raft && raft.LastLogId.Index.Value > 1
                && raft.LastLogId.Index >= each.Record.AbsentAt && raft.Membership.Find(NodeOf(each)) is not null),
        ];
        bool hasMajority =
            members.GroupBy(each => each.Group.Raft.Membership).ToArray() is [{ Key.IsJoint: false } same]
            && world.Survivors.All(node => node.Process is not null)
            && 2 * same.Count(each => same.Key.IsVoter(NodeOf(each))) > same.Key.Members.Count(member => member.Votes);
        Require(!hasMajority || account.Number > 0, "only-broken-groups", $"{group.Name} has a majority");
        Require(members is [] || !group.Source.IsNone, "best-survivor", $"{group.Name} is given up, but has a replica");
        Require(
            group.Source.IsNone || group.Kept.Index.Value > 1 || group.Id == world.Catalog.Id, "lost-group-serves",
            $"{group.Name} continues from an empty replica");

        // What a surviving member has applied or stored must stay.
        int applied = members.Select(each => each.Values.Count).DefaultIfEmpty().Max();
        account.History = account.History.Where(each => each.Key < applied).ToDictionary();
        account.Acknowledged.RemoveAll(write => !members.Any(each => each.Values.Contains(write.Value)
            || (write.IsInOwnTerm && each.Group.Raft.LastLogId is var last && last.Term == write.Id.Term
                && last.Index >= write.Id.Index)));
        (account.Number, account.IsLost) = (plan.Number, group.Source.IsNone);
        RecoveredGroups += group.Source.IsNone ? 0 : 1;
    }

    private string? FindUnsettled(PlacementState state, GroupRecord group)
    {
        (PlacedGroup? placed, UnplacedGroup? unplaced) = (state.Find(group.Id), state.Roster.Find(group.Id));
        if (placed is null && unplaced is null && !group.IsCatalog)
        {
            return "is missing from the catalog";
        }

        if (AccountOf(group.Id).IsLost)
        {
            return placed is { Nodes.Count: > 0 } ? "is not recorded as lost" : null;
        }

        if (LeaderOf(group.Id)?.Group.Raft is not RaftStatus { Membership: { IsJoint: false } members } raft)
        {
            return "has no settled leader";
        }

        NodeId[] data = [.. world.Survivors.Where(node => !node.IsWitness).Select(node => node.Id)];
        NodeId[] live = [.. members.Ids().Intersect(data)];
        bool isIntended = placed is not null
            ? placed.Move is null && placed.Nodes.Order().SequenceEqual(members.Members.VoterIds())
                && live.Length == Math.Min(placed.Replicas, data.Length) && ReplicasOf(group.Id).Count() == live.Length
            : !members.Ids().Intersect(state.LostNodes).Any() && (unplaced is { IsPinned: true }
                ? group.Name == LostNodesRun.Pinned
                : live.Length == data.Length && Counted(members).SequenceEqual(Counted(state.Roster.ActiveMembers())));
        return !isIntended ? $"has members {members}, the nodes are {state.Roster.ActiveMembers()}, and the record has "
                + (placed is null ? $"{unplaced}" : PlacementOracle.Describe(placed))
            : ReplicasOf(group.Id).Count(each => live.Contains(NodeOf(each)) && each.Group.AppliedId == raft.LastLogId
                && each.Group.Presence is not { IsServingVoter: false }) < live.Length ? "has a replica that lags"
            : null;

        // Raft adds no witness to a single voter.
        IEnumerable<RaftMember> Counted(Membership all) => all.Members.Where(each => each.HoldsData || data.Length > 1);
    }

    private IEnumerable<RecoveryReplica> ReplicasOf(GroupId group) => world.Running
        .Where(process => !process.Node.IsWitness)
            .Select(process => process.Hosted.Find(group)).OfType<RecoveryReplica>();

    private RecoveryReplica? LeaderOf(GroupId group) =>
        ReplicasOf(group).Where(each => each.Group.Raft.Role == RaftRole.Leader).MaxBy(e => e.Group.Raft.CurrentTerm);

    private Account AccountOf(GroupId group) =>
        _groups.TryGetValue(group.Value, out Account? account) ? account : _groups[group.Value] = new();

    private void Require(bool holds, string rule, string detail)
    {
        if (!holds)
        {
            world.Violate(rule, detail);
        }
    }

    private sealed class Account
    {
        public Dictionary<int, long> History { get; set; } = [];

        public List<(long Value, LogId Id, bool IsInOwnTerm)> Acknowledged { get; } = [];

        public long Number { get; set; }

        public bool IsLost { get; set; }
    }
}
