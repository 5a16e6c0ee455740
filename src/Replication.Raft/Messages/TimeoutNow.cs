namespace Replication.Raft;

/// <summary>Asks a follower that has caught up to start an election immediately (Raft thesis §3.10).</summary>
public sealed record TimeoutNow : RaftMessage;
