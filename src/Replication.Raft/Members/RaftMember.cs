using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>A member of a group.</summary>
/// <param name="Id">The node.</param>
/// <param name="Priority">Voters with a higher priority are preferred as leaders. One with 0 campaigns only if no other
/// does.</param>
/// <param name="Role">Whether it votes and holds data.</param>
/// <param name="Address">Where other nodes reach it. The core does not read it.</param>
/// <param name="Region">Its region, for <see cref="CopyRule"/>; empty for none.</param>
public readonly record struct RaftMember(
    NodeId Id, int Priority = 1, MemberRole Role = MemberRole.Voter, string Address = "", string Region = "")
{
    /// <summary>Gets whether it counts toward the majority in elections and commits.</summary>
    public bool Votes => Role is MemberRole.Voter or MemberRole.Witness;

    /// <summary>Gets whether it holds the commands of the log.</summary>
    public bool HoldsData => Role != MemberRole.Witness;
}

/// <summary>Whether a member votes and holds data. The numbers are part of the disk and wire formats.</summary>
public enum MemberRole : byte
{
    /// <summary>Holds the data, votes, may lead.</summary>
    Voter = 1,

    /// <summary>Receives the log and has no vote (thesis §4.2.1).</summary>
    Learner = 2,

    /// <summary>Votes, but stores only the terms and membership entries of the log. It never leads.</summary>
    Witness = 3,
}
