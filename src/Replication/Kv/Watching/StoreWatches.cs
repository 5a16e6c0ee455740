using System.Runtime.CompilerServices;
using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Raft.Primitives;

namespace Replication.Kv.Watching;

/// <summary>Runs a store's <see cref="WatchDispatcher"/>, and serves embedded watches. Thread-safe.</summary>
internal sealed class StoreWatches
{
    private static readonly TimeSpan LeaderCheckInterval = TimeSpan.FromSeconds(1);

    private readonly GroupClient _group;
    private readonly WatchPump _live;

    public StoreWatches(LocalReplica replica)
    {
        _group = replica.Group;
        Dispatcher = new(replica, new WatchPump(CatchUp).Signal);
        _live = new(Follow);
        _group.AwaitCommitsWhile(() => Dispatcher.HasWatches);
    }

    public WatchDispatcher Dispatcher { get; }

    public WatchSlots Slots => Dispatcher.Slots;

    public int Count => Slots.Count;

    /// <summary>Notes that the store has published changes. Never blocks.</summary>
    public void Signal()
    {
        // Either this sees the first watch, or the pass that starts for that watch sees the changes.
        Interlocked.MemoryBarrier();
        if (Dispatcher.HasWatches && !Dispatcher.TrySkipUnwatched())
        {
            _live.Signal();
        }
    }

    /// <summary>Notes that the store may no longer be readable. Never blocks.</summary>
    public void Recheck()
    {
        Interlocked.MemoryBarrier();
        if (Dispatcher.HasWatches)
        {
            _live.Signal();
        }
    }

    public WatchSet OpenSet(Action wake) => new(Dispatcher, wake);

    /// <inheritdoc cref="ChangeFeed.SeekAsync"/>
    public ValueTask<HistoryMark> SeekAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        Dispatcher.Feed.SeekAsync(query, cancellationToken);

    public async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        HistoryMark start = await SeekAsync(query, cancellationToken).ConfigureAwait(false);
        using WatchAlarm alarm = new(_group, cancellationToken);
        using WatchSet set = OpenSet(alarm.Wake);
        StoreWatch watch = set.Add(query, start, state: null, WatchSlots.IteratorBytes);
        yield return watch.Started;

        List<StoreWatch> ready = new(1);
        Instant progressAt = After(query.ProgressInterval);
        Instant checkAt = After(query.RequireLeader ? LeaderCheckInterval : null);
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            await StepLoop.LeaveAsync();
            set.BeginRound(ready);
            if (Take(watch, progressAt) is { } batch)
            {
                yield return batch;
                progressAt = After(query.ProgressInterval);
            }

            if (_group.Now >= checkAt)
            {
                set.CheckLeader();
                checkAt = After(LeaderCheckInterval);
            }

            await alarm.WaitAsync(Instant.Min(progressAt, checkAt)).ConfigureAwait(false);
        }
    }

    private ChangeBatch? Take(StoreWatch watch, Instant progressAt)
    {
        WatchBatch batch = watch.Take();
        return batch.Events.Length > 0 || _group.Now >= progressAt ? batch.ToChangeBatch() : null;
    }

    private Instant After(TimeSpan? delay) => delay is { } time ? _group.Now + time : Instant.Never;

    private bool CatchUp() => Dispatcher.CatchUp();

    private bool Follow()
    {
        Dispatcher.Follow();
        return false;
    }
}
