using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>The nodes to add to a group and to remove from it, in one atomic change.</summary>
/// <remarks>To replace a node that has lost its disk, list a node with a new id in <see cref="Voters"/>, and the old
/// one in <see cref="Removed"/>.</remarks>
public sealed class MembershipChange
{
    /// <summary>Gets the nodes to make voters. A new member first catches up as a learner.</summary>
    /// <value>Empty by default. An existing voter gets the address and priority given here.</value>
    public IReadOnlyList<ClusterMember> Voters { get; init; } = [];

    /// <summary>Gets the nodes to make learners, which receive the log but do not vote.</summary>
    /// <value>Empty by default.</value>
    /// <exception cref="ArgumentException">One of them is a witness.</exception>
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

    /// <summary>Gets the nodes to remove. Those that are not members are ignored.</summary>
    /// <value>Empty by default.</value>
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
