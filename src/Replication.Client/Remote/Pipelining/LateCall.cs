namespace Replication.Grpc.Remote;

/// <summary>A pipelined call whose attempt has used up its time, and what its stream has done meanwhile.</summary>
/// <param name="Age">The time since the call started.</param>
/// <param name="NewestAnsweredAge">The same for the newest call of the stream that has its answer.</param>
/// <param name="HasRecentAnswer">Whether the stream has just delivered an answer.</param>
/// <param name="IsLineBusy">Whether the connection has just moved bulk data.</param>
internal readonly record struct LateCall(
    TimeSpan Age, TimeSpan NewestAnsweredAge, bool HasRecentAnswer, bool IsLineBusy)
{
    // An answer to so recent a call shows that the stream has no backlog.
    private static readonly TimeSpan Prompt = TimeSpan.FromMilliseconds(250);

    /// <summary>Gets whether the call or its answer stands in a backlog that moves. Another attempt would only join
    /// the end of it. The node keeps the attempt's own timeout, so a call that is stuck there is still answered.
    /// </summary>
    public bool IsInBacklog =>
        NewestAnsweredAge >= Prompt && (IsLineBusy || (HasRecentAnswer && NewestAnsweredAge >= Age));
}
