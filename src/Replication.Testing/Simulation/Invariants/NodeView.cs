using Replication.Raft;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>What an oracle knows of one node.</summary>
internal sealed class NodeView(CommittedEntries committed)
{
    private Term _roundTerm;
    private long _round;

    public ShadowLog Log { get; } = new(committed);

    public Term Term { get; set; }

    public Term LeaderTerm { get; set; }

    public bool IsLeader { get; set; }

    public long Commit { get; set; }

    public long Applied { get; set; }

    public long Checkpoint { get; set; }

    /// <summary>Gets or sets whether the node has begun to free its replica, and started none since.</summary>
    public bool IsFreeing { get; set; }

    public bool HasTruncated { get; set; }

    /// <summary>Gets or sets the members as of the end of the last turn.</summary>
    public Membership Membership { get; set; } = Membership.None;

    /// <summary>The node, as the leader of a term, asks its followers once more.</summary>
    public void RoundSent(Heartbeat heartbeat)
    {
        _round = heartbeat.Term == _roundTerm ? Math.Max(_round, heartbeat.Round) : heartbeat.Round;
        _roundTerm = heartbeat.Term;
    }

    /// <summary>Gets the last round that the node has sent in a term; the highest number if it has gone on to a later
    /// term.</summary>
    public long LastRound(Term term) => term == _roundTerm ? _round : term < _roundTerm ? long.MaxValue : 0;

    public void Started(long checkpoint, in RaftStatus status)
    {
        Term = status.CurrentTerm;
        LeaderTerm = default;
        IsLeader = false;
        Commit = checkpoint;
        Applied = checkpoint;
        Checkpoint = checkpoint;
        Membership = status.Membership;
    }
}
