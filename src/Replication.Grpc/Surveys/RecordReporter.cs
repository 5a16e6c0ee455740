using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using CatalogState = Replication.Cluster.Record.CatalogState;

namespace Replication.Grpc.Surveys;

/// <summary>Describes a node's copy of the cluster's record, without waiting.</summary>
internal static class RecordReporter
{
    public static ClusterRecord Describe(ReplicaHost host, Func<string, bool> isVisible)
    {
        PlacementState state = host.Placement.View.Placement;
        CatalogState catalog = host.Placement.View.Catalog;
        ReplicaHostDefinition definition = host.Definition;
        IEnumerable<UnplacedGroup> pinned = state.Roster.Groups.Values.Where(group => group.IsPinned);
        return new()
        {
            Version = state.HasRecord ? state.Version : 0,
            GateWaitsFor = { host.Record.WaitingFor.Select(node => node.Value) },
            HoldsGate = host.Dormant.HoldsGate || definition.Options.HoldUpgrade,
            Voters = state.HasRecord ? state.Roster.ActiveMembers().Members.Count(node => node.Votes) : 0,
            CrowdedRegions = { state.HasRecord ? FindCrowded(state, definition.Options.CommitRule) : [] },
            Pinned = { pinned.Select(group => group.Name).Where(isVisible) },
            JoiningNodes =
                { state.Roster.NodesIn(Cluster.Nodes.NodeState.Joining).Select(node => node.Id.Value) },
            RefusedNodes = { host.Recovery.Progress.Refused.Select(node => node.Value) },
            Conflicts = { host.Record.Conflicts.Where(isVisible) },
            IsRecovering = host.Recovery.Progress.IsUnfinished,
            ReturnedNodes = { host.Recovery.Contacts.Returned.Select(node => node.Value) },
            CanCancelRecovery = host.Recovery.Progress is { IsUnfinished: true, IsPastCancel: false },
            Rivals =
            {
                host.Recovery.Contacts.Rivals.Select(
                    rival => new MemberReport { NodeId = rival.Node.Value, PeerAddress = rival.Address }),
            },
            OverriddenNodes = { host.Recovery.Overridden.Select(node => node.Value) },
            LostNodes = { state.LostNodes.Select(node => node.Value) },
            LostGroups = { FindLost(host, state).Where(isVisible) },
            Dormant = { host.Dormant.All.Select(group => group.Name).Where(isVisible) },
            DeclaredButDeleted =
            {
                definition.KeyValueStores.Concat(definition.ReplicatedLogs).Where(name => catalog.WasDeleted(name)
                    && catalog.Find(name) is null && host.FindGroup(name) is null && isVisible(name)),
            },
        };
    }

    /// <summary>Lists the regions whose loss leaves no majority now, but would after a rebalance.</summary>
    public static IEnumerable<string> FindCrowded(PlacementState state, CopyRule rule)
    {
        IReadOnlyList<RaftMember> nodes = state.Roster.ActiveMembers().Members;
        NodeId[] fit = [.. nodes.Select(node => node.Id).Except(state.Draining)];
        RaftMember[] spread = new VoterChoice(fit, rule).Spread(nodes, node => state.Roster.Nodes[node].IsChosen);
        return Fatal(nodes).Except(Fatal(spread));

        static IEnumerable<string> Fatal(IReadOnlyList<RaftMember> members) =>
            Hosting.RegionLoss.Evaluate(new(members), CopyRule.Majority)
                .Where(loss => loss.Outcome == RegionLossOutcome.NoMajority).Select(loss => loss.Region);
    }

    // An offline recovery leaves the plan as it is, but revives each replica that has a log by appending to it.
    private static IEnumerable<string> FindLost(ReplicaHost host, PlacementState state) =>
        host.Recovery.Progress is { IsUnfinished: false, Plan: { } plan }
            ? from planned in plan.Groups
              let last = host.FindGroup(planned.Name)?.Client.Status.Raft.LastLogId ?? LogId.Zero
              where planned.Source.IsNone && state.Roster.Find(planned.Id) is not null && plan.StillHolds(last)
              select planned.Name
            : [];
}
