using Replication.Grpc.Api.V1;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Api;

/// <summary>Converts a replica's status to its message.</summary>
internal static class StatusConversions
{
    public static GroupStatus ToApi(this Replication.Hosting.GroupStatus status, NodeHint? leader) => new()
    {
        Group = status.Name,
        Role = status.Raft.Role switch
        {
            RaftRole.Leader => GroupStatus.Types.Role.Leader,
            RaftRole.Follower => GroupStatus.Types.Role.Follower,
            _ => GroupStatus.Types.Role.Candidate,
        },
        Term = status.Raft.CurrentTerm.Value,
        Leader = leader,
        CommitIndex = status.Raft.CommitIndex.Value,
        Applied = status.AppliedId.ToApi(),
        Last = status.Raft.LastLogId.ToApi(),
        DurableIndex = status.Raft.DurableIndex.Value,
        CompactedIndex = status.Raft.CompactedIndex.Value,
        LogBytes = status.LogBytes,
        Damage = status.Damage ?? "",
        RegionLosses =
        {
            status.GetRegionLosses().Select(loss => new RegionLossStatus
            {
                Region = loss.Region,
                Outcome = (RegionLossStatus.Types.Outcome)loss.Outcome,
                MayLoseWrites = loss.MayLoseWrites,
            }),
        },
    };
}
