using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>Which nodes a group takes in and lets go, in one change (thesis §4.3 joint consensus).</summary>
/// <remarks>A node that lost its disk for good is replaced by naming the new one in <see cref="Voters"/> and the old
/// one in
/// <see cref="Removed"/>; the new node has a number of its own.</remarks>
public sealed class MembershipChange
{
    /// <summary>Gets the nodes that shall vote; one that is no member yet receives the log first, and votes when it has
    /// caught up.</summary>
    /// <value>None by default. A node that is a voter already gets the address and priority given here.</value>
    public IReadOnlyList<ClusterMember> Voters { get; init; } = [];

    /// <summary>Gets the nodes that shall receive the log and have no vote (thesis §4.2.1).</summary>
    /// <value>None by default.</value>
    /// <exception cref="ArgumentException">One of them is a witness, which has a vote and nothing else.</exception>
    public IReadOnlyList<ClusterMember> Learners
    {
        get;
        init
        {
            ArgumentNullException.ThrowIfNull(value);
            field = value.FirstOrDefault(learner => learner.IsWitness) is { } witness
                ? throw new ArgumentException(
                    $"Node {witness.NodeId} is a witness and cannot be a learner. Add it as a voter.",
                    nameof(value))
                : value;
        }
    } = [];

    /// <summary>Gets the nodes that shall leave; one that is no member is passed over.</summary>
    /// <value>None by default.</value>
    public IReadOnlyList<NodeId> Removed { get; init; } = [];

    /// <summary>Gets or sets the node whose membership authorizes the change; none if it needs no such check.</summary>
    internal NodeId RequestedBy { get; set; }

    /// <summary>Gets the members after the change, in order of id.</summary>
    internal RaftMember[] ApplyTo(Membership present) =>
    [
        .. present.Members.Concat(Voters.Select(voter => voter.InGroup()))
            .Concat(Learners.Select(learner => learner.InGroup(MemberRole.Learner)))
            .Reverse().DistinctBy(member => member.Id).Where(member => !Removed.Contains(member.Id))
            .OrderBy(member => member.Id),
    ];
}
