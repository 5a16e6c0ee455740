using System.Runtime.CompilerServices;
using Replication.Errors;
using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Kv.Shell;

/// <summary>Serves the watches of a store. A watch is only a position in the history, and reads on when its consumer
/// asks for more, so a slow one costs neither memory nor the writers' time.</summary>
internal sealed class StoreWatches(LocalReplica replica, ChangeFeed feed)
{
    private const int MaxLeaderlessChecks = 3;

    private static readonly TimeSpan LeaderCheckInterval = TimeSpan.FromSeconds(1);

    private readonly RecentChanges _recent = new();

    public IdleWatchers Idle { get; } = new(replica, feed);

    public WatchSlots Slots { get; } = new(replica);

    public int Count => Slots.Count;

    public async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        int bytes = Slots.Take(query.Range, WatchSlots.IteratorBytes);
        try
        {
            HistoryMark position = await feed.SeekAsync(query, cancellationToken).ConfigureAwait(false);
            yield return feed.BatchOf([], position, replica.Head!);

            WatchedKeys keys = new(query.Range);
            using WatchAlarm alarm = new(replica.Group, cancellationToken);
            Instant progressAt = After(query.ProgressInterval);
            Instant checkAt = After(query.RequireLeader ? LeaderCheckInterval : null);
            for (int leaderless = 0; ;)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await StepLoop.LeaveAsync();
                (ChangeBatch? batch, position) = feed.Read(position, query, _recent);
                if (batch.Changes.Count > 0 || replica.Group.Now >= progressAt)
                {
                    yield return batch;
                    progressAt = After(query.ProgressInterval);
                }

                // An idle watch must not keep its last batch in memory.
                (bool hasMore, batch) = (batch.HasMore, null);
                if (!hasMore && replica.Group.Now >= checkAt)
                {
                    (leaderless, checkAt) = (CheckLeader(leaderless), After(LeaderCheckInterval));
                }

                if (!hasMore)
                {
                    IdleWatchers.Waiter wait = Idle.BeginWait(keys, position);
                    alarm.Set(wait, Instant.Min(progressAt, checkAt));
                    await wait.Task.ConfigureAwait(false);
                    position = Idle.EndWait(wait);
                }
            }
        }
        finally
        {
            Slots.Release(bytes);
        }
    }

    /// <summary>Opens a watch that its owner drives. It counts against the limit until it is disposed.</summary>
    public WatchCursor Open(ChangeQuery query, Action wake) => new(this, feed, _recent, query, wake);

    private Instant After(TimeSpan? delay) => delay is { } time ? replica.Group.Now + time : Instant.Never;

    private int CheckLeader(int failures)
    {
        RaftStatus status = replica.Group.Status.Raft;
        return !status.Leader.IsNone && status.Membership.Find(replica.Node) is not null ? 0
            : failures + 1 < MaxLeaderlessChecks ? failures + 1
            : throw new QuorumUnavailableException(
                $"Store '{replica.Name}': node {replica.Node} has no leader. Resume the watch at another node.",
                RejectReason.NoQuorum, NodeId.None);
    }
}
