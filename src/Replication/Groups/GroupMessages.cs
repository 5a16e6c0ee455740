using Replication.Groups.Persistence;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Groups;

/// <summary>Decides which part of a group gets a peer's message, if any does. Runs on the group's executor.</summary>
internal static class GroupMessages
{
    public static void Route(
        ReplicaGroup group, IGroupDuties? duties, TurnContext turn, NodeId from, PeerMessage message)
    {
        group.Slot.Wake();
        switch (message)
        {
            case SnapshotOffer or RepairEntries when RecoveryTerms.IsHold(group.Raft.CurrentTerm):
            case var _ when group.IsIsolated:
            case var _ when duties?.Ignores(group, turn, from) == true:
                break;
            case RaftPeerMessage { HasCommands: true }
                when turn.IsDiskExhausted || group.Repair?.RefusesCommands() == true:
                // To Raft this is a lost message. A write to a full disk would stop the node.
                turn.Metrics.Dropped();
                break;
            case RaftPeerMessage raft when raft.Message.From == from && raft.Message.To == group.Config.NodeId:
                RaftMessage admitted = group.Presence?.Admit(raft) ?? raft.Message;
                AcknowledgedLog.Check(group.Name, admitted, group.Raft);
                group.Proposals.Forwarder.Observe(raft.Message);
                group.Step(new MessageReceived(admitted), raft.EntrySpan);
                if (!raft.EntrySpan.IsEmpty && from == group.Raft.Leader
                    && group.Reads.Waiters.TryBeginRequest(group.Raft.CurrentTerm))
                {
                    // The request leaves before the acknowledgement, so it already covers these entries.
                    group.Step(CommitsAwaited.Instance);
                }

                break;
            case RepairReport or RepairEntries or DropMessage:
                group.Repair?.Received(from, message);
                break;
            case ClockReading reading:
                group.VoterClocks.Received(from, reading);
                break;
            case ResourceReport report:
                group.Resources.Received(from, report, group.Raft.Membership);
                break;
            case ForwardedProposal proposal when group.Proposals.Forwarder.TryAccept(from, proposal):
                new ForwardedIn(group, turn.Messages, from, proposal).Deliver(group.Executor);
                break;
            case ForwardedProposalReply reply:
                group.Proposals.Receive(from, reply);
                break;
            default:
                if (group.IsWitness || !group.Snapshots.TryReceive(from, message))
                {
                    turn.Metrics.Dropped();
                }

                break;
        }
    }
}
