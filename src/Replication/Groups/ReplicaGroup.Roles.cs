using Replication.Diagnostics;
using Replication.Errors;
using Replication.Groups.Resources;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <content>What follows when this node or another has another part in the group.</content>
internal sealed partial class ReplicaGroup
{
    public MemberResources Resources => _resources;

    /// <summary>Gets whether a leader rejects writes for lack of disk space.</summary>
    public bool IsOutOfSpace => _turn.IsDiskFull || _resources.IsQuorumOutOfSpace(_status.Membership, _core.Peers);

    /// <summary>The disk is below its reserve: a leader hands over to a voter that has space.</summary>
    public void DiskIsFull()
    {
        if (!IsLeader)
        {
            return;
        }

        _resources.Poll(_status.Membership);
        if (_resources.ChooseLeader(_status.Membership, _core.Peers) is { } successor)
        {
            TransferLeadership(successor);
        }
    }

    // Before any message leaves: a new member must be found by it.
    private void MembershipChanged()
    {
        CheckRole();
        _turn.MembersChanged(Id, _status.Membership);
        _resources.MembersAre(_status.Membership);
        _sender.MembersAre(_status.Membership);
        _turn.Logger.MembershipIs(Name, Self.Value, _status.Membership, _status.MembershipIndex.Value);
    }

    // Before anything is acknowledged: else a witness could count as a copy of the data.
    private void CheckRole()
    {
        if (_status.Membership.Find(Self) is { } self && self.HoldsData == IsWitness)
        {
            throw new DataDirectoryException(
                $"Node {Self} was initialized as {(IsWitness ? "a witness" : "a node that holds data")}, but is a "
                    + $"{self.Role} of group {Name}. Remove it from the group, then add a node with a new id and an "
                    + "empty directory.");
        }
    }

    private void LeadershipChanged(in RaftStatus before)
    {
        _reads.LeaderChanged();
        _forwardAgainAt = default;
        if (before.Leader != _status.Leader || before.CurrentTerm != _status.CurrentTerm)
        {
            _forwards.LeaderIs(IsLeader || before.CurrentTerm != _status.CurrentTerm ? NodeId.None : _status.Leader);
            if (!_status.Leader.IsNone)
            {
                _turn.Metrics.LeaderChanged(Name);
            }
        }

        if (_status.Role == RaftRole.Candidate && before.Role != RaftRole.Candidate)
        {
            _turn.Logger.ElectionStarted(Name, Self.Value, _status.CurrentTerm.Value);
            _turn.Metrics.ElectionStarted(Name);
        }
        else if (IsLeader && before.Role != RaftRole.Leader)
        {
            _turn.Logger.LeadershipTaken(Name, Self.Value, _status.CurrentTerm.Value);
        }
        else if (before.Role == RaftRole.Leader && !IsLeader)
        {
            _sender.StopOffering();
            _turn.Logger.LeadershipLost(Name, Self.Value, before.CurrentTerm.Value, _status.Leader.Value);
        }
        else if (!_status.Leader.IsNone && _status.Leader != Self && before.Leader != _status.Leader)
        {
            _turn.Logger.LeaderFollowed(Name, Self.Value, _status.Leader.Value, _status.CurrentTerm.Value);
        }
    }
}
