using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

/// <summary>A Raft group that is reduced to its members, its leader and its term.</summary>
internal sealed class ModelGroup(ModelCluster cluster, GroupId id, Membership founders)
{
    private long _term = 1;
    private long _index = 1;
    private long _membersIndex;

    public GroupId Id => id;

    public Membership Members { get; private set; } = founders;

    public NodeId Leader { get; private set; } = founders.Members[0].Id;

    public Queue<Proposal> Proposals { get; } = [];

    /// <summary>Gets the frozen statuses of former leaders that believe that they still lead.</summary>
    public Dictionary<NodeId, GroupStatus> Deposed { get; } = [];

    /// <summary>Gets the changes of the members and the leader.</summary>
    public List<string> History { get; } = [];

    public bool HoldsProposals { get; set; }

    public bool HoldsCopy { get; set; }

    public long Bytes { get; set; }

    public long CopiedBytes { get; set; }

    public IEnumerable<NodeId> Voters => Members.Members.Where(member => member.Votes).Select(member => member.Id);

    public void Elect(NodeId node)
    {
        (Leader, _term, _index) = (node, _term + 1, _index + 1);
        Deposed.Remove(node);
        History.Add($"leader {node}");
    }

    public void Change(Membership members)
    {
        (Members, _index) = (members, _index + 1);
        _membersIndex = _index;
        History.Add(members.ToString());
    }

    public void Step()
    {
        if (2 * Voters.Count(Runs) <= Voters.Count())
        {
            return;
        }

        if (!Runs(Leader) || !Members.IsVoter(Leader))
        {
            Elect(Voters.First(Runs));
        }

        while (!HoldsProposals && Proposals.TryDequeue(out Proposal? proposal))
        {
            Membership request = MembershipRequest.TryRead(proposal.Payload)!;
            if (proposal.RequiredTerm.Value != _term || !request.Outgoing.SequenceEqual(Members.Members))
            {
                proposal.Complete(new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NotLeader });
                continue;
            }

            Change(request.Leave());
            proposal.Complete(new() { Outcome = WriteOutcome.Committed, Id = new(new(_term), new(_index)) });
        }
    }

    public GroupStatus StatusOn(NodeId node) => Deposed.GetValueOrDefault(node) ?? new()
    {
        Name = "group",
        Raft = new()
        {
            Role = node == Leader && Members.IsVoter(node) ? RaftRole.Leader : RaftRole.Follower,
            Leader = Leader,
            CurrentTerm = new(_term),
            CommitIndex = new(_index),
            LastLogId = new(new(_term), new(_index)),
            Membership = Members,
            MembershipIndex = new(_membersIndex),
        },
        Peers = node != Leader ? [] : [.. Members.Members.Where(member => member.Id != node).Select(ProgressOf)],
        AppliedId = new(new(_term), new(_index)),
        AppliedTimestamp = default,
        CheckpointId = default,
        LogBytes = 0,
        IsPlaced = cluster.State.Find(id) is not null,
        DataBytes = Members.IsVoter(node) ? Bytes : CopiedBytes,
    };

    private bool Runs(NodeId node) => cluster[node.Value].IsUp && Holds(node);

    private bool Holds(NodeId node) => id == default || cluster[node.Value].Holds(id);

    // As in Raft, a node still looks active for a while after it has stopped.
    private PeerStatus ProgressOf(RaftMember member) => new(
        member.Id, new(HoldsCopy && !member.Votes ? 0 : _index), new(_index + 1), ProgressMode.Replicate,
        Holds(member.Id) && cluster.Now - cluster[member.Id.Value].UpAt < 2 * ModelCluster.Interval);
}
