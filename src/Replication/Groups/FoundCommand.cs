using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Inputs;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Gives a replica with an empty log the first members that the catalog has decided.</summary>
/// <remarks>A seed is the first entry of the log. No replica that has it votes for an empty log, so a founder that
/// missed the gate cannot win an election with the cluster's founders as its members.</remarks>
/// <param name="group">The replica.</param>
/// <param name="founders">The members. If this node is not among them, it waits for a leader.</param>
/// <param name="isSeed">False if the group began before the gate, without such an entry.</param>
internal sealed class FoundCommand(ReplicaGroup group, Membership founders, bool isSeed) : ExecutorItem
{
    public static LogId SeedId => new(new Term(1), new LogIndex(1));

    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor)
    {
        NodeId self = group.Config.NodeId;
        group.Slot.Wake();
        if (group.Raft.LastLogId == LogId.Zero && founders.Members.Count > 0)
        {
            if (isSeed)
            {
                Seed(self);
            }
            else
            {
                group.Step(new FoundersKnown(founders));
            }

            if (founders.Members.All(member => member.Votes == (member.Id == self)))
            {
                // Nobody else can lead, so there is no reason to wait for an election timeout.
                group.Step(new MessageReceived(
                    new TimeoutNow { From = self, To = self, Term = group.Raft.CurrentTerm }));
            }
        }

        // A log that has no members of its own did not grow from the seed. The two histories must not mix.
        group.IsIsolated = isSeed && group.Raft.LastLogId != LogId.Zero && group.Raft.MembershipIndex == LogIndex.Zero;
    }

    private void Seed(NodeId self)
    {
        byte[] payload = MembershipCodec.Write(founders);
        AppendEntries append = new()
        {
            From = self,
            To = self,
            Term = SeedId.Term,
            PrevLogId = LogId.Zero,
            LastIndex = SeedId.Index,
            CommitIndex = SeedId.Index,
            Entries = new EntryHeader[] { new(SeedId.Term, EntryKind.Membership, payload.Length, founders) },
        };
        group.Step(
            new CommittedEntriesReceived(append),
            [new LogEntry(SeedId, EntryKind.Membership, default(HybridTimestamp).Next(0), payload)]);
    }
}
