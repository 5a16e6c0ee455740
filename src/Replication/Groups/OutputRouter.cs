using Replication.Diagnostics;
using Replication.Groups.Applying;
using Replication.Groups.Persistence;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Passes the output of each step of the core to the parts of a group. Owned by its executor.</summary>
internal sealed class OutputRouter(
    ReplicaGroup group, GroupContext context, GroupLog log, MessageOutlet outlet, GroupApplier applier)
{
    private ref readonly RaftStatus Raft => ref context.Raft.Status;

    public void Route(in RaftStatus before, RaftOutput output, ReadOnlySpan<LogEntry> arrived)
    {
        if (!ReferenceEquals(before.Membership, Raft.Membership))
        {
            MembershipChanged();
        }

        UpdateLog(output, arrived);
        outlet.SendImmediate(output);
        group.LogWriter.Persist(output);
        outlet.SendWhenDurable(output, group.LogWriter.DurableSequence);
        group.Snapshots.Send(output, log.Base.Index);
        group.Reads.RoundsEnded(output);
        if (before.CurrentTerm != Raft.CurrentTerm)
        {
            group.Repair?.Peers.TermChanged(output.PersistSequence);
        }

        if (before.Role != Raft.Role || before.Leader != Raft.Leader || before.CurrentTerm != Raft.CurrentTerm)
        {
            LeadershipChanged(before);
        }
    }

    private void UpdateLog(RaftOutput output, ReadOnlySpan<LogEntry> arrived)
    {
        if (output.SnapshotId != LogId.Zero)
        {
            group.Proposals.Pending.Truncate(LogIndex.Zero, Raft.Leader);
            log.Reset(output.SnapshotId);
            outlet.Forget();
            if (group.IsWitness)
            {
                applier.PassTo(output.SnapshotId);
            }
        }

        if (output.TruncateFrom > LogIndex.Zero)
        {
            log.Truncate(output.TruncateFrom);
            group.Proposals.Pending.Truncate(output.TruncateFrom, Raft.Leader);
            outlet.Forget();
        }

        if (output.AppendFirst > LogIndex.Zero && output.Proposal == ProposalResult.Accepted)
        {
            group.Proposals.Batch.Append(output);
        }
        else if (output.AppendFirst > LogIndex.Zero)
        {
            group.LogWriter.Append(output, arrived);
        }
    }

    // Runs before any message is sent, because the transport must know a new member's address.
    private void MembershipChanged()
    {
        GroupRoles.CheckWitness(context, group.IsWitness);
        context.Turn.MembersChanged(group.Id, Raft.Membership);
        group.Resources.MembersAre(Raft.Membership);
        group.Snapshots.MembersAre(Raft.Membership);
        context.Turn.Logger.MembershipIs(
            group.Name, context.Raft.Self.Value, Raft.Membership, Raft.MembershipIndex.Value);
    }

    private void LeadershipChanged(in RaftStatus before)
    {
        group.Reads.LeaderChanged();
        group.Proposals.Forwarder.LeadershipChanged(before);
        if (before.Role == RaftRole.Leader && !context.Raft.IsLeader)
        {
            group.Snapshots.LeadershipLost();
        }

        GroupRoles.LogChange(context, before);
    }
}
