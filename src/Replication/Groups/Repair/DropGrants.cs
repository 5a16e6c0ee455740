using Replication.Cluster.Levels;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Transport;

namespace Replication.Groups.Repair;

/// <summary>The leader's side of <see cref="TableDrop"/>: decides which member may delete its tables.</summary>
/// <remarks>A grant never expires, because a silent holder may have used it. It ends when the holder returns it or has
/// left the group. Each response to the holder needs a new poll, which a deposed leader cannot complete.</remarks>
internal sealed class DropGrants(
    ReplicaGroup replica, GroupContext group, ICheckpointedStateMachine machine, LsmEngine engine)
{
    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private Poll? _poll;
    private DropGrant? _returned;
    private Instant _inquireAt;

    /// <summary>Gets the grant in the applied state. Thread-safe.</summary>
    public DropGrant? Current => machine.Grant;

    /// <summary>Gets whether the group has a format that serves, and so has grants. Thread-safe.</summary>
    public bool IsEnabled => engine.PublishedMetadata?.Format >= FormatLevels.OldestGroupFormat;

    private Instant Now => group.Turn.Now;

    private ref readonly RaftStatus Raft => ref group.Raft.Status;

    private bool IsMembershipSettled => !Raft.Membership.IsJoint && Raft.MembershipIndex <= Raft.CommitIndex;

    /// <summary>Refuses a change of voters that would rely on the data of a member that may have none.</summary>
    /// <returns>Null if the change may go ahead.</returns>
    public RejectReason? Refusal(Membership wanted)
    {
        if (!IsEnabled || VotersOf(wanted).SequenceEqual(VotersOf(Raft.Membership)))
        {
            return null;
        }

        // A new leader may not have applied its predecessor's grant yet.
        return replica.AppliedId.Term != Raft.CurrentTerm ? RejectReason.MembershipChangeInProgress
            : Current is { } grant && wanted.IsVoter(grant.Member) && !IsMajority(wanted, node => node != grant.Member)
                ? RejectReason.MemberNotCaughtUp
            : null;
    }

    /// <summary>Handles a message of the current term, on the leader.</summary>
    public void Received(NodeId from, DropMessage message)
    {
        DropGrant named = new(from, message.Ticket);
        if (message.Step == DropStep.Request && IsEnabled && (Current ?? named) == named)
        {
            _poll = new Poll(named, message, Now);
            foreach (RaftMember member in Raft.Membership.Members.Where(member => member.Role == MemberRole.Voter))
            {
                Ask(member.Id, DropStep.Poll, message.Ticket);
            }
        }
        else if (message.Step == DropStep.Intact && _poll is { } poll && message.AskedAt == poll.StartedAt)
        {
            poll.Intact.Add(from);
        }
        else if (message.Step == DropStep.Returned && named == Current)
        {
            _returned = named;
        }
    }

    /// <summary>Advances in the turns that messages and heartbeats cause.</summary>
    public void Run()
    {
        DropGrant? grant = Current;
        if ((grant is null && _poll is null) || !GroupRoles.Leads(replica, group.Turn) || !IsMembershipSettled
            || Now < _proposer.ReadyAt)
        {
            return;
        }

        if (grant is not null && IsOver(grant))
        {
            _poll = null;
            _proposer.Propose(replica, CommandEnvelope.ForGrant(CommandKind.EndDrop, grant).ToPayload([]));
            return;
        }

        if (grant is not null && Now >= _inquireAt)
        {
            _inquireAt = Now + replica.Config.ElectionTimeoutMax;
            Ask(grant.Member, DropStep.Inquiry, grant.Ticket);
        }

        if (_poll is { } poll)
        {
            Decide(poll, grant);
        }
    }

    private static IEnumerable<NodeId> VotersOf(Membership membership) =>
        membership.Members.Where(member => member.Votes).Select(member => member.Id);

    // Witnesses count as voters, and never as holders of data.
    private static bool IsMajority(Membership membership, Func<NodeId, bool> hasData) =>
        2 * membership.Members.Count(member => member.Role == MemberRole.Voter && hasData(member.Id))
        > membership.Members.Count(member => member.Votes);

    // A holder that leads has tables, and gave up its ticket when it was elected.
    private bool IsOver(DropGrant grant) =>
        grant == _returned || grant.Member == group.Raft.Self || Raft.Membership.Find(grant.Member) is null;

    private void Decide(Poll poll, DropGrant? grant)
    {
        NodeId member = poll.Wanted.Member;
        if (poll.Request.Term != Raft.CurrentTerm || Now > poll.StartedAt + TableDrop.RequestLifetime(replica.Config)
            || Raft.Membership.Find(member) is null)
        {
            _poll = null;
            return;
        }

        if (!IsMajority(Raft.Membership, node => node != member && IsIntact(poll, node)))
        {
            return;
        }

        if (grant is null)
        {
            group.Turn.Logger.GrantingDrop(group.Name, member.Value);
            _proposer.Propose(replica, CommandEnvelope.ForGrant(CommandKind.GrantDrop, poll.Wanted).ToPayload([]));
        }
        else if (grant == poll.Wanted)
        {
            _poll = null;
            group.Turn.Messages.Send(member, poll.Request.Reply(DropStep.Granted));
        }
    }

    // A voter that needs a snapshot itself has no usable copy.
    private bool IsIntact(Poll poll, NodeId node) => node == group.Raft.Self || (poll.Intact.Contains(node)
        && group.Raft.Peers.Any(peer => peer.Peer == node && peer.MatchIndex >= Raft.CompactedIndex));

    private void Ask(NodeId node, DropStep step, long ticket)
    {
        if (node != group.Raft.Self && group.Turn.Transport.IsConnectedTo(node))
        {
            group.Turn.Messages.Send(node, new DropMessage(group.Id, step, Raft.CurrentTerm, ticket, Now));
        }
    }

    private sealed record Poll(DropGrant Wanted, DropMessage Request, Instant StartedAt)
    {
        public HashSet<NodeId> Intact { get; } = [];
    }
}
