using Replication.Groups.Recovering;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>What the survivors hold of one group.</summary>
/// <param name="record">The catalog's record of it, or else a replica's.</param>
/// <param name="replicas">Its running replicas, in order of node id.</param>
/// <param name="absent">The survivors that have no replica yet, and will vote once they have created it.</param>
internal sealed class SurvivingGroup(GroupRecord record, ReplicaFacts[] replicas, NodeId[] absent)
{
    public GroupRecord Record => record;

    public GroupId Id => record.Id;

    public IReadOnlyList<ReplicaFacts> Replicas => replicas;

    /// <summary>Gets the data replica with the most up-to-date log; null if there is none.</summary>
    public ReplicaFacts? Newest => Data.MaxBy(each => (each.Last.Term, each.Last.Index, each.Members.Members.Count));

    public Membership Members => Newest?.Members ?? Membership.None;

    /// <summary>Gets the last entry that a data replica knows to be committed, and may have applied.</summary>
    public LogId Committed => Data.Select(each => each.Committed).DefaultIfEmpty().MaxBy(id => id.Index);

    /// <summary>Gets the latest recovery that a replica has seen.</summary>
    public long Number => replicas.Select(each => RecoveryTerms.NumberOf(each.Term)).DefaultIfEmpty().Max();

    private IEnumerable<ReplicaFacts> Data => replicas.Where(each => !each.Is(ReplicaTraits.Witness));

    /// <summary>Tells whether a survivor can win an election, under the membership of its own log.</summary>
    public bool HasMajority()
    {
        if (replicas.All(each => each.Members.Members.Count == 0))
        {
            // Its founders may not have started it yet.
            return Number == 0 && record.Founders is { } founders && IsMajority(
                founders.Members,
                node => absent.Contains(node) || replicas.Any(each => each.Node == node && !each.Record.IsPlaced));
        }

        return replicas.Any(candidate => candidate.Is(ReplicaTraits.Eligible)
            && RecoveryTerms.NumberOf(candidate.Term) == Number
            && IsMajority(candidate.Members.Members, node => VotesFor(candidate, node))
            && (!candidate.Members.IsJoint || IsMajority(candidate.Members.Outgoing, n => VotesFor(candidate, n))));
    }

    /// <summary>Chooses the replica to continue from; null if none is complete.</summary>
    public ReplicaFacts? ChooseSource()
    {
        if (record.IsCatalog)
        {
            return Data.MaxBy(each => (each.Committed.Index, each.Members.IsVoter(each.Node)));
        }

        // The newest log can lack an entry that another survivor has applied (figure 8 of the Raft paper).
        LogId committed = Committed;
        ReplicaFacts[] intact =
            [.. Data.Where(each => !each.Is(ReplicaTraits.Damaged) && each.Last.Index >= each.Record.AbsentAt)];
        return !intact.Any(each => each.Is(ReplicaTraits.Complete)) ? null : intact.MaxBy(each => (
            RecoveryTerms.NumberOf(each.Last.Term), each.Holds(committed), each.Last.Term, each.Last.Index,
            each.Members.IsVoter(each.Node)));
    }

    private static bool IsMajority(IReadOnlyList<RaftMember> members, Func<NodeId, bool> agrees) =>
        2 * members.Count(member => member.Votes && agrees(member.Id)) > members.Count(member => member.Votes);

    // The nodes report at different times, so a follower may seem to be ahead of its leader.
    private bool VotesFor(ReplicaFacts candidate, NodeId node) =>
        Array.Find(replicas, each => each.Node == node) is not { } voter ? absent.Contains(node)
        : (candidate.Is(ReplicaTraits.Leader) && voter.Term == candidate.Term)
            || (candidate.Last.IsAtLeastAsUpToDateAs(voter.Last)
                && candidate.Last.IsAtLeastAsUpToDateAs(voter.Record.Freed.VoteFloor));
}
