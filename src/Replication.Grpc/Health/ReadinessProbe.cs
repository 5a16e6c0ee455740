using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Health;

/// <summary>Decides whether this node can serve current data. Thread-safe; does no work unless it is asked.</summary>
/// <remarks>A follower's status does not show how far behind it is, so groups are tested with a read barrier. A barrier
/// wakes an idle group, so each round tests a bounded number of groups.</remarks>
/// <param name="self">This node.</param>
/// <param name="statuses">Returns the status of every group.</param>
/// <param name="readBarrier">Waits until this node has applied everything that the named group has committed.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Receives changes of the result.</param>
internal sealed class ReadinessProbe(
    NodeId self, Func<IEnumerable<GroupStatus>> statuses, Func<string, Task> readBarrier, TimeProvider time,
    ILogger logger)
{
    /// <summary>The most groups per round that failed their last test or have changed since.</summary>
    public const int MaxChangedGroups = 64;

    /// <summary>The most other groups per round.</summary>
    public const int MaxIdleGroups = 8;

    /// <summary>How long callers share a result.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a read barrier may take on a ready node.</summary>
    public static readonly TimeSpan BarrierTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long a joining node waits for the next group to add it. Some may never do so.</summary>
    public static readonly TimeSpan JoinPatience = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private Task<bool>? _round;

    // Only the running round writes these.
    private readonly Dictionary<string, GroupTest> _tests = new(StringComparer.Ordinal);
    private long _rounds;
    private long _finishedAt;
    private bool? _wasReady;
    private bool _hasServed;
    private (int Groups, long At) _joined;

    /// <summary>Gets what judges the groups in which this node follows no leader.</summary>
    public LeaderSearch Search { get; init; } = new(self);

    /// <summary>Gets what tells whether a node without groups is in the cluster, and can forward calls.</summary>
    public Func<bool> IsDataNode { get; init; } = () => true;

    /// <summary>Returns the result of a recent round, or of a new one.</summary>
    public Task<bool> IsReadyAsync()
    {
        lock (_gate)
        {
            if (_round is null || (_round.IsCompleted && time.GetElapsedTime(_finishedAt) >= Interval))
            {
                // The caller may be a socket thread, and there may be thousands of groups.
                _round = Task.Run(RunRoundAsync);
            }

            return _round;
        }
    }

    private async Task<bool> RunRoundAsync()
    {
        string? problem = await FindProblemAsync().ConfigureAwait(false);
        if (problem is null && _wasReady != true)
        {
            logger.Ready(self.Value);
        }
        else if (problem is not null && _wasReady != false)
        {
            logger.NotReady(self.Value, problem);
        }

        (_wasReady, _finishedAt) = (problem is null, time.GetTimestamp());
        _hasServed |= problem is null;
        return problem is null;
    }

    private async Task<string?> FindProblemAsync()
    {
        // Other nodes serve a group while its replica moves to or from this one.
        GroupStatus[] hosted = [.. statuses().Where(group => !group.IsInTransit)];
        GroupStatus[] groups = [.. hosted.Where(group => group.Raft.Membership.Find(self) is { HoldsData: true })];
        if (groups.Length == 0 && (hosted.Length > 0 || !IsDataNode()))
        {
            return "it is a witness, was removed, or has not been added yet";
        }

        if (groups.Length > 0 && groups.All(group => group.Raft.Leader.IsNone))
        {
            return $"it knows no leader of group '{groups[0].Name}'";
        }

        if (!_hasServed && FindAwaitedCopy(hosted, groups.Length) is { } awaited)
        {
            return $"it waits for its first copy of group '{awaited.Name}'";
        }

        using CancellationTokenSource limit = new(BarrierTimeout, time);
        Task<string?> search = Search.FindProblemAsync(hosted, limit.Token);
        groups = Array.FindAll(groups, group => !group.Raft.Leader.IsNone);
        foreach (string gone in _tests.Keys.Except(groups.Select(group => group.Name)).ToArray())
        {
            _tests.Remove(gone);
        }

        // A barrier that is still pending is overdue. Starting more would only pile them up behind it.
        if (_tests.Values.All(test => test.Barrier.IsCompleted))
        {
            await TestAsync(Choose(groups), limit.Token).ConfigureAwait(false);
        }

        string? problem = await search.ConfigureAwait(false);
        return _tests.FirstOrDefault(test => test.Value.HasFailed).Key is { } failed
            ? $"group '{failed}' could not serve a linearizable read within {BarrierTimeout.TotalSeconds} s"
            : problem;
    }

    // Calls to an unplaced group use this node's replica, so a new node needs all its copies. It learns that it is a
    // member only at the end of a copy, and each leader adds it in its own time. A node in service stays there.
    private GroupStatus? FindAwaitedCopy(GroupStatus[] hosted, int joinedGroups)
    {
        GroupStatus[] outside = Array.FindAll(hosted, group => group.Raft.Membership.Find(self) is null);
        GroupStatus? copying = Array.Find(outside, group => !group.Raft.Leader.IsNone);
        if (copying is not null || joinedGroups != _joined.Groups)
        {
            _joined = (joinedGroups, time.GetTimestamp());
        }

        return copying ?? (time.GetElapsedTime(_joined.At) < JoinPatience ? outside.FirstOrDefault() : null);
    }

    private GroupStatus[] Choose(GroupStatus[] groups)
    {
        ILookup<bool, GroupStatus> isIdle = groups.ToLookup(group =>
            LastTest(group) is { HasFailed: false } test && test.State == StateOf(group));
        return [.. MostUrgent(isIdle[false], MaxChangedGroups), .. MostUrgent(isIdle[true], MaxIdleGroups)];
    }

    private IEnumerable<GroupStatus> MostUrgent(IEnumerable<GroupStatus> groups, int count) =>
        groups.OrderBy(group => LastTest(group) is not { } test ? 0 : test.HasFailed ? -1 : test.Round).Take(count);

    private async Task TestAsync(GroupStatus[] groups, CancellationToken limit)
    {
        Task<bool>[] barriers = [.. groups.Select(group => TryBarrierAsync(group.Name))];
        Task all = Task.WhenAll(barriers);
        await all.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A barrier may complete on an executor's thread.
        await Task.Yield();
        _rounds++;
        foreach ((GroupStatus group, Task<bool> barrier) in groups.Zip(barriers))
        {
            bool hasPassed = barrier is { IsCompletedSuccessfully: true, Result: true };
            _tests[group.Name] = new GroupTest(_rounds, StateOf(group), barrier, !hasPassed);
        }
    }

    private async Task<bool> TryBarrierAsync(string group)
    {
        try
        {
            await readBarrier(group).ConfigureAwait(false);
            return true;
        }
        catch (GroupRemovedException e) when (e.IsMoved)
        {
            // A restarted voter may not have applied the entry that added it yet.
            return !statuses().Any(status => status.Name == group && !status.IsInTransit);
        }
        catch (Exception e) when (e is GroupRemovedException or GroupNotFoundException)
        {
            // The group was removed during this round.
            return true;
        }
        catch (Exception e) when (e is ReplicationException or ObjectDisposedException)
        {
            return false;
        }
    }

    private GroupTest? LastTest(GroupStatus group) => _tests.GetValueOrDefault(group.Name);

    private static (Term, LogId) StateOf(GroupStatus group) => (group.Raft.CurrentTerm, group.Raft.LastLogId);

    private sealed record GroupTest(long Round, (Term, LogId) State, Task Barrier, bool HasFailed);
}
