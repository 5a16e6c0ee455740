namespace Replication.Raft;

/// <summary>This node's history in a group whose members may discard their logs once their removal is committed, and
/// later return as learners under the same id. Such a node must keep its term and vote.</summary>
/// <remarks>The leader of such a group trusts a learner's progress only once the learner has acknowledged the latest
/// membership entry. A node must not discard a log that adds it again.</remarks>
internal sealed class RaftPlacement
{
    /// <summary>Gets the most up-to-date end of any log that this node discarded. It votes only for candidates whose
    /// logs reach it, itself included.</summary>
    public LogId VoteFloor { get; init; }

    /// <summary>Gets a committed index from before this node was last added. It never campaigns under a membership
    /// that was replaced by then.</summary>
    public LogIndex AbsentAt { get; init; }

    /// <summary>Gets how often this node has discarded its log. It varies <see cref="RaftConfig.Seed"/>.</summary>
    public int DiscardCount { get; init; }
}
