namespace Replication.Raft.Primitives;

/// <summary>The role of a node in a group (Raft paper, figure 4).</summary>
public enum RaftRole
{
    /// <summary>Answers requests of leaders and candidates.</summary>
    Follower,

    /// <summary>Asks whether it could win an election, without raising its term (thesis §9.6).</summary>
    PreCandidate,

    /// <summary>Asks for votes in an election.</summary>
    Candidate,

    /// <summary>Handles all proposals of its term.</summary>
    Leader,
}
