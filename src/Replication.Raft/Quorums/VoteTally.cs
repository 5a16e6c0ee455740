using Replication.Raft.Primitives;

namespace Replication.Raft.Quorums;

/// <summary>Who answered in one election, once each (thesis §3.4). While a change of membership is under way, a
/// majority of both configurations decides (thesis §4.3).</summary>
internal sealed class VoteTally
{
    private readonly List<NodeId> _granted = [];
    private readonly List<NodeId> _refused = [];

    /// <summary>Gets or sets whose votes count.</summary>
    public Membership Membership { get; set; } = Membership.None;

    /// <summary>Gets whether a majority granted.</summary>
    public bool IsWon => IsWonIn(Membership.Members) && (!Membership.IsJoint || IsWonIn(Membership.Outgoing));

    /// <summary>Gets whether a majority can't be had any more.</summary>
    public bool IsLost => IsLostIn(Membership.Members) || (Membership.IsJoint && IsLostIn(Membership.Outgoing));

    /// <summary>Forgets all answers: a new election.</summary>
    public void Reset()
    {
        _granted.Clear();
        _refused.Clear();
    }

    /// <summary>Notes an answer; the first of each node counts.</summary>
    /// <param name="voter">Who answered.</param>
    /// <param name="granted">What.</param>
    public void Note(NodeId voter, bool granted)
    {
        if (!_granted.Contains(voter) && !_refused.Contains(voter))
        {
            (granted ? _granted : _refused).Add(voter);
        }
    }

    /// <summary>Gets whether a node's grant is counted.</summary>
    /// <param name="voter">The node.</param>
    public bool HasGrant(NodeId voter) => _granted.Contains(voter);

    private bool IsWonIn(IReadOnlyList<RaftMember> members)
    {
        (int voters, int granted) = Count(members, _granted);
        return granted >= Majority.Of(voters);
    }

    private bool IsLostIn(IReadOnlyList<RaftMember> members)
    {
        (int voters, int refused) = Count(members, _refused);
        return voters - refused < Majority.Of(voters);
    }

    private static (int Voters, int Answered) Count(IReadOnlyList<RaftMember> members, List<NodeId> answers)
    {
        int voters = 0;
        int answered = 0;
        for (int at = 0; at < members.Count; at++)
        {
            if (members[at].Votes)
            {
                voters++;
                answered += answers.Contains(members[at].Id) ? 1 : 0;
            }
        }

        return (voters, answered);
    }
}
