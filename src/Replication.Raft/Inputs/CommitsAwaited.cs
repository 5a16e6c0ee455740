namespace Replication.Raft.Inputs;

/// <summary>Somebody on this follower waits for new entries, so it asks its leader for commit notices.</summary>
internal sealed class CommitsAwaited : RaftInput
{
    public static CommitsAwaited Instance { get; } = new();
}
