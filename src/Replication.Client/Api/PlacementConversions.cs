using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Report = Replication.Grpc.Api.V1.PlacementReport.Types;

namespace Replication.Grpc.Api;

/// <summary>Converts a placement to and from its message.</summary>
internal static class PlacementConversions
{
    public static PlacementReport ToApi(this ClusterPlacement placement, Func<string, bool> isVisible)
    {
        return new()
        {
            Nodes = { placement.Nodes.Select(Write) },
            Groups = { placement.Groups.Where(group => isVisible(group.Group)).Select(Write) },
            Moves = { Visible(placement.Moves) },
            Pending = { Visible(placement.Pending) },
            Blocked = { Visible(placement.Blocked) },
            WithoutRoom = { Visible(placement.WithoutRoom) },
            CompletedMoves = placement.CompletedMoves,
            Rebalancing = placement.IsRebalancing,
            Current = placement.IsCurrent,
            Version = placement.Version,
            RebalanceCanceled = placement.WasRebalanceCanceled,
        };

        IEnumerable<Report.Move> Visible(IEnumerable<MoveInfo> moves) =>
            moves.Where(move => isVisible(move.Group)).Select(Write);
    }

    public static ClusterPlacement ToPlacement(this PlacementReport report) => new()
    {
        Nodes = [.. report.Nodes.Select(Read)],
        Groups = [.. report.Groups.Select(Read)],
        Moves = [.. report.Moves.Select(Read)],
        Pending = [.. report.Pending.Select(Read)],
        Blocked = [.. report.Blocked.Select(Read)],
        WithoutRoom = [.. report.WithoutRoom.Select(Read)],
        CompletedMoves = report.CompletedMoves,
        IsRebalancing = report.Rebalancing,
        IsCurrent = report.Current,
        Version = report.Version,
        WasRebalanceCanceled = report.RebalanceCanceled,
    };

    /// <summary>Describes the members of a placed group without asking one of them.</summary>
    public static GroupMembers MembersOf(this ClusterPlacement placement, GroupPlacement group) => new()
    {
        Group = group.Group,
        Placed = true,
        Changing = placement.Moves.Any(move => move.Group == group.Group),
        Members =
        {
            group.Nodes.Select(id => MemberConversions.ToApi(
                placement.Nodes.FirstOrDefault(node => node.Id == id)?.Member.InGroup() ?? new RaftMember(id))),
        },
    };

    private static Report.Node Write(ClusterNode node) => new()
    {
        Member = MemberConversions.ToApi(node.Member.InGroup(node.Role)),
        Draining = node.IsDraining,
        Reachable = node.IsReachable,
        DiskFull = node.IsDiskFull,
        Replicas = node.Replicas,
    };

    private static Report.Group Write(GroupPlacement group) =>
        new() { Name = group.Group, Nodes = { group.Nodes.Select(node => node.Value) }, Replicas = group.Replicas };

    private static Report.Move Write(MoveInfo move) => new()
    {
        Group = move.Group,
        FromNode = move.From.Value,
        ToNode = move.To.Value,
        Reason = (Report.Reason)move.Reason,
        Obstacle = move.Obstacle ?? "",
        Copying = move.IsCopying,
        Bytes = move.Bytes,
        CopiedBytes = move.CopiedBytes,
        BytesPerSecond = move.BytesPerSecond,
    };

    private static ClusterNode Read(Report.Node node) =>
        new(ClusterMember.Of(MemberConversions.ToRaft(node.Member)), (MemberRole)node.Member.Role)
        {
            IsDraining = node.Draining,
            IsReachable = node.Reachable,
            IsDiskFull = node.DiskFull,
            Replicas = node.Replicas,
        };

    private static GroupPlacement Read(Report.Group group) =>
        new(group.Name, [.. group.Nodes.Select(id => new NodeId(id))]) { Replicas = group.Replicas };

    private static MoveInfo Read(Report.Move move) => new(
        move.Group, new(move.FromNode), new(move.ToNode),
        Enum.IsDefined((MoveReason)move.Reason) ? (MoveReason)move.Reason : MoveReason.None)
    {
        Obstacle = move.Obstacle is "" ? null : move.Obstacle,
        IsCopying = move.Copying,
        Bytes = move.Bytes,
        CopiedBytes = move.CopiedBytes,
        BytesPerSecond = move.BytesPerSecond,
    };
}
