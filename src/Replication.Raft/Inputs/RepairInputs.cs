using Replication.Raft.Primitives;

namespace Replication.Raft.Inputs;

/// <summary>A member cannot lead for now, for example because its state machine is damaged. It still votes and
/// acknowledges entries.</summary>
/// <remarks>If it is this node, it steps down and starts no election. If it is a peer, it is not handed the
/// leadership.</remarks>
/// <param name="member">The member.</param>
/// <param name="until">When it may lead again; the past ends the suspension.</param>
internal sealed class LeadershipSuspended(NodeId member, Instant until) : RaftInput
{
    /// <summary>Gets the member.</summary>
    public NodeId Member { get; } = member;

    /// <summary>Gets when it may lead again.</summary>
    public Instant Until { get; } = until;
}

/// <summary>A member that does not lead has sent its term, and entries that it knows to be committed. Ignored while
/// this node knows a leader.</summary>
/// <remarks>A member that cannot lead may be the only reachable one that has them.</remarks>
/// <param name="message">The term and the entries, if any. Its commit index is not used.</param>
internal sealed class CommittedEntriesReceived(AppendEntries message) : RaftInput
{
    /// <summary>Gets the term and the entries.</summary>
    public AppendEntries Message { get; } = message;
}
