using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>A member of a group.</summary>
/// <param name="Id">Its node.</param>
/// <param name="Priority">Who should lead: a voter with a higher priority is preferred; 0 stands only when nobody
/// else does. The default is 1.</param>
/// <param name="Role">What it takes part in.</param>
/// <param name="Address">Where other nodes reach it; the algorithm doesn't read it.</param>
/// <param name="Region">The region that it is in, for <see cref="CopyRule"/>; empty if none is named.</param>
public readonly record struct RaftMember(
    NodeId Id, int Priority = 1, MemberRole Role = MemberRole.Voter, string Address = "", string Region = "")
{
    /// <summary>Gets whether it has a vote, for leaders and for entries.</summary>
    public bool Votes => Role is MemberRole.Voter or MemberRole.Witness;

    /// <summary>Gets whether it holds the commands of the log.</summary>
    public bool HoldsData => Role != MemberRole.Witness;
}

/// <summary>What a member takes part in. The numbers are part of the disk and wire formats.</summary>
public enum MemberRole : byte
{
    /// <summary>Holds the data, votes, may lead.</summary>
    Voter = 1,

    /// <summary>Receives the log and has no vote (thesis §4.2.1).</summary>
    Learner = 2,

    /// <summary>Votes, but holds only the terms of the log and who belongs to the group: it never leads.</summary>
    Witness = 3,
}
