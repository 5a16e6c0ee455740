using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>Delays a leader's next batch briefly, until most callers of the last one have called again.</summary>
/// <remarks>Otherwise the first few callers would cost every node a flush and a message of their own. Groups that
/// propose in turn already share those, so only the executor's last proposer waits.</remarks>
internal sealed class BatchPacing(GroupContext group, GroupLogWriter writer)
{
    private int _expected;
    private int _lastCallers;

    private GroupExecutor Executor => group.Slot.Executor;

    /// <summary>Tells whether the waiting proposals should wait for the flush in progress. The next flush cannot begin
    /// earlier, and proposals that arrive until then share it.</summary>
    public bool WaitsForFlush(WaitingProposals waiting) => group.Raft.IsLeader && !group.Turn.IsStopping
        && !waiting.IsEmpty && waiting.Count < GroupSettings.TogetherMax && Executor.IsFlushing;

    /// <summary>Tells whether the waiting proposals should wait for more callers.</summary>
    public bool WaitsForCallers(WaitingProposals waiting) => group.Raft.IsLeader && !group.Turn.IsStopping
        && Executor.Proposer == group.Slot && waiting.First is { } first && IsShortOfExpected(waiting.Count)
        && group.Turn.Now < WaitEnd(first);

    /// <summary>Gets when the wait for more callers ends.</summary>
    /// <param name="first">The oldest waiting proposal.</param>
    public Instant WaitEnd(Proposal first) => !Executor.IsDiskSlow
        ? first.ArrivedAt + GroupSettings.GatherTime(_expected, first.LentPayload.Length)
        : (first.ArrivedAt > writer.FlushedAt ? first.ArrivedAt : writer.FlushedAt) + GroupSettings.GatherMax;

    /// <summary>Predicts the size of the next batch.</summary>
    /// <param name="callers">The callers in the batch that is being proposed.</param>
    /// <param name="pendingCallers">The callers in earlier batches that are not applied yet.</param>
    public void Proposing(int callers, int pendingCallers)
    {
        // On a slow disk the callers split into two sets that alternate. If they are few and the last wait succeeded,
        // wait for both sets. Otherwise expect the set before this one. With overlapping flushes, a few callers can
        // each have their own.
        int all = callers + pendingCallers;
        _expected = Executor.FlushesOverlap && callers <= Executor.FlushesMax ? 0
            : !Executor.IsDiskSlow ? callers
            : all < GroupSettings.JoinMax && !IsShortOfExpected(callers) ? all
            : Math.Min(callers, _lastCallers);
        _lastCallers = callers;
        Executor.Proposer = group.Slot;
    }

    private bool IsShortOfExpected(int count) => count * 8 < _expected * 7;
}
