using Replication.Raft.Invariants;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;

namespace Replication.Raft.Roles;

/// <summary>How a leader changes who belongs to the group (thesis §4.3 joint consensus).</summary>
/// <remarks>
/// Other voters are taken over in two entries: from the first on a majority of the old and one of the new voters decide
/// everything; once it is committed, the second leaves the old ones behind.
/// </remarks>
internal sealed class MembershipRules(RaftState state)
{
    private LogIndex _noOp;

    /// <summary>Starts over for a new term.</summary>
    /// <param name="noOp">The first entry of the term.</param>
    public void Begin(LogIndex noOp) => _noOp = noOp;

    /// <summary>Begins a change, or refuses it.</summary>
    /// <param name="members">The members that it leads to.</param>
    public ProposalResult TryChange(Membership members)
    {
        members = members.WithLease(state.Membership.LeaseDuration);
        if (!state.Transfer.Target.IsNone)
        {
            return ProposalResult.TransferInProgress;
        }

        // Before an entry of its own term is committed, a leader doesn't know which change was the last to be.
        if (!IsSettled || state.Membership.IsJoint)
        {
            return ProposalResult.MembershipChangeInProgress;
        }

        if (members.Equals(state.Membership))
        {
            return ProposalResult.MembershipUnchanged;
        }

        if (members.TurnedWitness(state.Membership.Members) is not null)
        {
            return ProposalResult.WitnessCantTurn;
        }

        if (state.Config.CommitRule.Obstacle(members.Members) is not null)
        {
            return ProposalResult.CommitRuleUnmet;
        }

        NodeId[] before = VotersOf(state.Membership);
        NodeId[] voters = VotersOf(members);
        if (!voters.Except(before).All(voter => !members.MayLead(voter) || HasCaughtUp(voter)))
        {
            return ProposalResult.MemberNotCaughtUp;
        }

        if (voters.SequenceEqual(before))
        {
            Append(members);
            return ProposalResult.Accepted;
        }

        // Once it is in the log only these voters can end the change, and nothing else is committed without them.
        if (voters.Count(IsActive) < Majority.Of(voters.Length))
        {
            return ProposalResult.MajorityNotActive;
        }

        Append(new Membership(members.Members, state.Membership.Members, members.LeaseDuration));
        return ProposalResult.Accepted;
    }

    /// <summary>Leaves the old configuration behind, if the change to the new one is committed.</summary>
    /// <returns>Whether an entry was appended.</returns>
    public bool TryLeave()
    {
        if (!state.Membership.IsJoint || !IsSettled)
        {
            return false;
        }

        Append(state.Membership.Leave());
        return true;
    }

    /// <summary>Gives the group the lease duration of this leader's settings, if it has another.</summary>
    /// <returns>Whether an entry was appended.</returns>
    public bool TrySetLease()
    {
        TimeSpan duration = state.Config.LeaseDuration;
        if (state.Membership.LeaseDuration == duration || state.Membership.IsJoint || !IsSettled || IsRemoved
            || !state.Transfer.Target.IsNone)
        {
            return false;
        }

        Append(state.Membership.WithLease(duration));
        return true;
    }

    /// <summary>Gets whether the entry is committed by which this leader is no voter any more.</summary>
    public bool IsRemoved => !state.Membership.IsVoter(state.Self) && IsSettled;

    private bool IsSettled =>
        state.CommitIndex >= _noOp && state.CommitIndex >= state.Log.Memberships.LatestIndex;

    private static NodeId[] VotersOf(Membership membership) =>
        [.. membership.Members.Where(member => member.Votes).Select(member => member.Id)];

    // It lacks no more than one message brings: the new majority goes on at once (thesis §4.2.1). Of bytes only
    // those count that are committed: under load the voters lack many of the others too.
    private bool HasCaughtUp(NodeId node) =>
        state.Peers.Find(node) is { Mode: ProgressMode.Replicate, IsLeaving: false } peer
        && peer.IsActive(state.Now)
        && !state.IsJoining(peer)
        && state.Log.LastIndex - peer.MatchIndex <= state.Config.AppendEntriesMax
        && state.Log.BytesBetween(peer.MatchIndex, state.CommitIndex) <= state.Config.AppendBytesMax;

    private bool IsActive(NodeId node) =>
        node == state.Self || (state.Peers.Find(node) is { } peer && peer.IsActive(state.Now));

    private void Append(Membership membership)
    {
        Invariant.Check(IsSettled, "a change of the membership begins when the one before is committed (thesis §4.1)");
        state.Peers.EntriesFollow(state.Log.LastIndex, state.Now);
        state.Log.Append(new EntryHeader(state.CurrentTerm, EntryKind.Membership, 0, membership));
        state.Outbox.PersistMembership(state.Log.LastIndex, membership);
        state.FollowMembership();
    }
}
