using Replication.Raft.Primitives;
using Replication.Raft.Quorums;

namespace Replication.Raft;

/// <summary>The members of a group. During a change of voters it has two configurations (Raft thesis §4.3).
/// Immutable.</summary>
/// <remarks>A node uses the latest membership in its log, committed or not.</remarks>
public sealed class Membership : IEquatable<Membership>
{
    /// <summary>The most members in a configuration.</summary>
    public const int MembersMax = 64;

    /// <summary>The most characters in the name of a region.</summary>
    public const int RegionCharsMax = 128;

    private readonly RaftMember[] _members;
    private readonly RaftMember[] _outgoing;

    /// <summary>Creates a membership.</summary>
    /// <param name="members">The members, in any order; empty for a node that waits to be added.</param>
    /// <param name="outgoing">During a change, the members before it.</param>
    /// <param name="leaseDuration">See <see cref="LeaseDuration"/>. From zero to one day.</param>
    /// <exception cref="ArgumentException">A node occurs twice, a value is out of range, no voter holds data, witnesses
    /// have a majority of the votes, or a witness holds data in the other configuration.</exception>
    public Membership(
        IEnumerable<RaftMember> members, IEnumerable<RaftMember>? outgoing = null, TimeSpan leaseDuration = default)
    {
        _members = Checked(members, nameof(members));
        _outgoing = Checked(outgoing ?? [], nameof(outgoing));
        if (TurnedWitness(_outgoing) is { } turned)
        {
            throw new ArgumentException(
                $"Node {turned} cannot change to or from a witness. Remove it, then add a new node with an empty "
                    + "directory.",
                nameof(members));
        }

        ArgumentOutOfRangeException.ThrowIfLessThan(leaseDuration, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(leaseDuration, TimeSpan.FromDays(1));
        LeaseDuration = leaseDuration;
    }

    /// <summary>Gets the empty membership of a node that has not been added yet.</summary>
    public static Membership None { get; } = new([]);

    /// <summary>Gets the members in order of node id. During a change, these are the new members.</summary>
    public IReadOnlyList<RaftMember> Members => _members;

    /// <summary>Gets the members before the current change, in order of node id; empty if there is no change.</summary>
    public IReadOnlyList<RaftMember> Outgoing => _outgoing;

    /// <summary>Gets whether a change is under way: elections and commits then need a majority of both
    /// configurations.</summary>
    public bool IsJoint => _outgoing.Length > 0;

    /// <summary>Gets how long a voter votes for nobody after it heard its leader, and after its own start, so that the
    /// leader may serve reads without asking (thesis §6.4.1).</summary>
    /// <value>The default value is zero: no leases.</value>
    public TimeSpan LeaseDuration { get; }

    /// <summary>Gets the membership that completes the current change: <see cref="Members"/> alone.</summary>
    public Membership Leave() => new(_members, leaseDuration: LeaseDuration);

    /// <summary>Gets these members with another <see cref="LeaseDuration"/>.</summary>
    /// <param name="duration">The duration.</param>
    public Membership WithLease(TimeSpan duration) =>
        duration == LeaseDuration ? this : new(_members, _outgoing, duration);

    /// <summary>Gets whether a node votes, in either configuration.</summary>
    /// <param name="node">The node.</param>
    public bool IsVoter(NodeId node) =>
        FindIn(_members, node) is { Votes: true } || FindIn(_outgoing, node) is { Votes: true };

    /// <summary>Gets whether a node may be elected, in either configuration: it votes and holds the data.</summary>
    /// <param name="node">The node.</param>
    public bool MayLead(NodeId node) =>
        FindIn(_members, node) is { Role: MemberRole.Voter } || FindIn(_outgoing, node) is { Role: MemberRole.Voter };

    /// <summary>Finds a node that is a witness here and not there, or the other way round.</summary>
    /// <param name="others">Another configuration.</param>
    /// <returns>Null if there is none.</returns>
    internal NodeId? TurnedWitness(IReadOnlyList<RaftMember> others)
    {
        foreach (RaftMember other in others)
        {
            if (FindIn(_members, other.Id) is { } member && member.HoldsData != other.HoldsData)
            {
                return other.Id;
            }
        }

        return null;
    }

    /// <summary>Finds a member, in the new configuration first.</summary>
    /// <param name="node">The node.</param>
    /// <returns>Null if it is in neither.</returns>
    public RaftMember? Find(NodeId node) => FindIn(_members, node) ?? FindIn(_outgoing, node);

    /// <inheritdoc/>
    public bool Equals(Membership? other) =>
        other is not null
        && LeaseDuration == other.LeaseDuration
        && _members.AsSpan().SequenceEqual(other._members)
        && _outgoing.AsSpan().SequenceEqual(other._outgoing);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Membership);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        // Ids alone: node ids are numbers, whose hash is the same in every process.
        int hash = _outgoing.Length;
        foreach (RaftMember member in _members)
        {
            hash = unchecked((hash * 31) + member.Id.Value);
        }

        return hash;
    }

    /// <inheritdoc/>
    public override string ToString() =>
        IsJoint ? $"{Describe(_outgoing)} to {Describe(_members)}" : Describe(_members);

    private static string Describe(RaftMember[] members) => "(" + string.Join(' ', members.Select(member =>
        member.Role == MemberRole.Voter ? $"{member.Id}" : $"{member.Id}:{member.Role}")) + ")";

    private static RaftMember? FindIn(RaftMember[] members, NodeId node)
    {
        foreach (RaftMember member in members)
        {
            if (member.Id == node)
            {
                return member;
            }
        }

        return null;
    }

    private static RaftMember[] Checked(IEnumerable<RaftMember> members, string paramName)
    {
        ArgumentNullException.ThrowIfNull(members, paramName);
        RaftMember[] sorted = [.. members.OrderBy(member => member.Id)];
        int witnesses = sorted.Count(member => !member.HoldsData);
        int votes = sorted.Count(member => member.Votes);
        string? problem =
            sorted.Length > MembersMax ? $"A group has at most {MembersMax} members, not {sorted.Length}."
            : sorted.Length > 0 && !sorted.Any(member => member.Role == MemberRole.Voter)
                ? $"None of the members {Describe(sorted)} is a voter."
            : witnesses > 0 && witnesses >= Majority.Of(votes)
                ? $"{witnesses} of {votes} voters are witnesses. Witnesses store no data, so they must be fewer than a "
                    + "majority."
            : null;
        for (int at = 0; at < sorted.Length; at++)
        {
            problem ??= ProblemOf(sorted[at], isRepeated: at > 0 && sorted[at - 1].Id == sorted[at].Id);
        }

        return problem is null ? sorted : throw new ArgumentException(problem, paramName);
    }

    private static string? ProblemOf(RaftMember member, bool isRepeated) =>
        member.Id.Value <= 0 ? $"The node id {member.Id} must be positive."
        : member.Priority < 0 ? $"The priority {member.Priority} of {member.Id} must be at least 0."
        : !Enum.IsDefined(member.Role) ? $"The role of {member.Id} is unknown."
        : member.Address is null ? $"The address of {member.Id} must not be null."
        : member.Region is not { Length: <= RegionCharsMax }
            ? $"The region of {member.Id} must not be null, and have at most {RegionCharsMax} characters."
        : isRepeated ? $"Node {member.Id} must be named once."
        : null;
}
