using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Repair;

/// <summary>Takes nodes away until they need the group's state, and leaves them no room for a second copy.</summary>
internal sealed class TightDisks(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private const long RoomyBytes = 1L << 40;
    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.TableDamage, 3);

    /// <summary>Draws stores and logs with short Raft logs, slow transfers, witnesses and membership changes.</summary>
    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.TableDamage, 2);
        bool isLog = random.Chance(0.25);
        bool hasDamage = random.Chance(0.3);
        return new SimulationConfig
        {
            Seed = seed,
            HasTightDisks = true,
            Nodes = random.Chance(0.5) ? 3 : 5,
            Witnesses = !hasDamage && random.Chance(0.3) ? 1 : 0,
            Subject = isLog ? SubjectKind.Log : SubjectKind.Store,
            Revisions = isLog ? RevisionMode.Off : RevisionMode.On,
            OperationsPerSecond = 15,
            RegisterKeys = 48,
            PaddingBytes = (int)random.LogBetween(200, 600),
            MaxHistoryBytes = 16 << 10,
            CheckpointLogBytes = 2 << 10,
            LogBytesMax = 8 << 10,
            TrailingEntries = random.Between(0, 4),
            DiskReserveBytes = 1 << 20,
            HasSmallSnapshotRanges = true,
            Network = random.Chance(0.5) ? NetworkMode.Datagrams : NetworkMode.Connections,
            Faults = FaultClasses.Partitions | FaultClasses.Messages | FaultClasses.Transfers
                | (hasDamage ? FaultClasses.Kills : FaultClasses.Members),
            TableDamageMilliseconds = hasDamage ? 3_000 : 0,
            ScrubIntervalMilliseconds = 5_000,
        };
    }

    public void Step()
    {
        if (!cluster.Config.HasTightDisks)
        {
            return;
        }

        // Two members without room may stop the group, so an operator adds space now and then.
        bool isOver = cluster.Now >= cluster.Config.SafetyMilliseconds * Millisecond;
        bool isTight = !isOver && cluster.Now / Millisecond % 20_000 < 17_000;
        ReplicaGroup? leader = cluster.Groups[0].Leader?.Process!.Replicas[0].Group;
        foreach (SimulatedNode node in cluster.Nodes)
        {
            node.Disk.LeaveRoom(isTight && leader is not null ? RoomOf(node, leader) : RoomyBytes);
            if (isTight && node.Process?.Replicas[0].Group.Repair is { } repair
                && _random.Chance(repair.Drop.IsDropped ? 0.03 : node.IsLeader ? 0 : 0.002))
            {
                node.LosePower();
                node.StartAt(cluster.Now + (_random.Between(1, 5_000) * Millisecond));
            }
        }

        if (leader?.Repair?.Grants.Current is { } grant && leader.Raft.Membership is var members
            && members.Members.Where(each => each.Id == grant.Member || each.Id == leader.Config.NodeId).ToArray()
                is [{ Role: MemberRole.Voter }, { Role: MemberRole.Voter }] pair
            && members.Members.Count(each => each.Votes) > pair.Length)
        {
            byte[] payload = MembershipRequest.ToPayload(pair, members);
            leader.Executor.Turn.Home.Post(new UnsafeChange(grant.Member) { Group = leader, Payload = payload });
        }

        if (!isOver)
        {
            SimulatedCallback.After(cluster, 50 * Millisecond, Step);
        }
    }

    private long RoomOf(SimulatedNode node, ReplicaGroup leader) => node.Process?.Replicas[0].Group is { } replica
        && (replica.Repair is not { Drop.IsDropped: false, Engine.Store.DroppableBytes: > 0 } repair
            || (!repair.IsActive && replica.Raft.LastLogId.Index >= leader.Raft.CompactedIndex))
        ? RoomyBytes
        : cluster.Config.DiskReserveBytes + (leader.Snapshots.StateBytes * 9 / 10);

    // Keeps only the leader and the holder of the grant. It is withdrawn as soon as it could be accepted.
    private sealed class UnsafeChange(NodeId holder) : Proposal
    {
        public override bool TryTake() =>
            Group.Raft.Role == RaftRole.Leader && Group.Repair!.Grants.Current?.Member == holder;

        public override void Complete(in ProposalCompletion completion)
        {
        }

        public override void Expire(LogId id)
        {
        }
    }
}
