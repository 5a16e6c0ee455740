using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Kv.Watching;

/// <summary>Finds the changes that concern each watch of a store. Thread-safe, with no thread or clock of its own.
/// </summary>
/// <remarks>
/// <see cref="Follow"/> reads each new revision once for all live watches. They share its position, so a watch whose
/// keys do not change costs nothing. <see cref="CatchUp"/> reads older revisions for all watches that are behind. Both
/// queue only where the changes are. A watch whose queue is full leaves its pass and catches up later, so neither pass
/// waits for a consumer.
/// </remarks>
/// <param name="replica">The store.</param>
/// <param name="requestCatchUp">Asks for calls of <see cref="CatchUp"/>. It must only signal.</param>
internal sealed class WatchDispatcher(LocalReplica replica, Action requestCatchUp)
{
    // One step in this many serves the watches nearest to the end, which must not wait for a long pass.
    private const int StepsPerNewest = 4;

    // Taken before Gate, and held while new revisions are read.
    private readonly Lock _following = new();
    private readonly WatchIndex _liveIndex = new();
    private readonly WatchIndex _behindIndex = new();
    private readonly LinkedList<StoreWatch> _watches = [];
    private readonly LinkedList<StoreWatch> _behind = [];
    private readonly LinkedList<StoreWatch> _fullWithMemory = [];
    private volatile WatchHorizon? _horizon;
    private volatile bool _hasWatches;
    private Exception? _end;
    private long _steps;

    /// <summary>Gets how much history a step reads.</summary>
    public int StepBytes { get; init; } = 256 << 10;

    /// <summary>Gets the most revisions in the queue of one watch.</summary>
    public int MaxQueued { get; init; } = 4096;

    public LocalReplica Replica => replica;

    public ChangeFeed Feed { get; } = new(replica);

    public WatchSlots Slots { get; } = new(replica);

    /// <summary>Gets the lock for this object, its sets and their watches. No one reads the store under it.</summary>
    public Lock Gate { get; } = new();

    public bool HasWatches => _hasWatches;

    /// <summary>Gets how far the live watches have been served; null while there is no watch.</summary>
    public WatchHorizon? Horizon => _horizon;

    /// <summary>Gets how much history both passes have read.</summary>
    public long ScannedBytes { get; private set; }

    /// <inheritdoc cref="WatchIndex.Visits"/>
    public long Visits => _liveIndex.Visits + _behindIndex.Visits;

    /// <summary>Serves the live watches through the published revision. Errors go to the watches.</summary>
    public void Follow()
    {
        try
        {
            replica.Group.ThrowIfUnreadable();
            if (!_hasWatches || (_horizon is { IsAtEnd: true } live && ReferenceEquals(live.Head, replica.Head)))
            {
                return;
            }

            lock (_following)
            {
                long end = replica.Head!.EndOffset;
                do
                {
                    FollowOnce();
                }
                while (_horizon?.Position.Offset < end);
            }
        }
        catch (Exception error)
        {
            FailAll(() => error);
        }
    }

    /// <summary>Does the work of <see cref="Follow"/> if the new revisions are few and concern no live watch. It waits
    /// for neither a lock nor the disk, so the applier can call it instead of waking another thread.</summary>
    public bool TrySkipUnwatched()
    {
        if (!_following.TryEnter())
        {
            return false;
        }

        bool hasGate = Gate.TryEnter();
        try
        {
            if (!hasGate || _horizon is not { } live || replica.Head is not { } head
                || head.HistoryId != live.Head.HistoryId
                || HistorySlice.EndOfUnwatchedTail(head, live.Position, _liveIndex) is not { } end)
            {
                return false;
            }

            _horizon = new(end, head);
            return true;
        }
        finally
        {
            if (hasGate)
            {
                Gate.Exit();
            }

            _following.Exit();
        }
    }

    /// <summary>Reads one slice of history for the watches that are behind, and returns false if there were none.
    /// Errors go to the watches.</summary>
    /// <remarks>It prefers the oldest position, so that its watches reach the others and continue with them.</remarks>
    public bool CatchUp()
    {
        Follow();
        if (NextStart() is not { } start)
        {
            return false;
        }

        CatchUpFrom(start);
        return true;
    }

    /// <summary>Reads one slice from a position, for all watches that are behind within it.</summary>
    public void CatchUpFrom(HistoryMark start)
    {
        try
        {
            HistorySlice slice = Read(start);
            lock (Gate)
            {
                Dispatch(slice, _behindIndex);
                Advance(slice);
            }
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
        {
            StoreHead head = replica.Head!;
            FailBehind(at => at == start || !ChangeFeed.Retains(head, at), at => Feed.Compacted(head, at));
        }
        catch (Exception error)
        {
            FailBehind(at => at.Offset >= start.Offset && at.Offset < start.Offset + StepBytes, _ => error);
        }
    }

    /// <summary>Fails all watches, now and later.</summary>
    public void End(Exception reason)
    {
        lock (Gate)
        {
            Exception first = _end ??= reason;
            FailAll(() => HostErrors.For(first));
        }
    }

    /// <summary>Starts to serve a watch that is new or has room again. The caller holds <see cref="Gate"/>.</summary>
    public void Resume(StoreWatch watch)
    {
        if (_end is { } reason)
        {
            watch.Fail(() => HostErrors.For(reason));
            return;
        }

        Unlink(watch.StoreLink);
        _watches.AddLast(watch.StoreLink);
        _hasWatches = true;
        Move(watch, HasCaughtUp(watch) ? WatchPhase.Live : WatchPhase.Behind);
    }

    /// <summary>Stops serving a watch. The caller holds <see cref="Gate"/>.</summary>
    public void Remove(StoreWatch watch)
    {
        Move(watch, WatchPhase.Ended);
        Unlink(watch.StoreLink);
        if (_watches.Count == 0)
        {
            _hasWatches = false;
            _horizon = null;
        }
    }

    private static void Unlink(LinkedListNode<StoreWatch> link) => link.List?.Remove(link);

    private HistorySlice Read(HistoryMark start) =>
        Feed.ReadHistory(start, (history, head) => new HistorySlice(history, head, start, StepBytes));

    private bool HasCaughtUp(StoreWatch watch) => _horizon is { } live && !watch.Scanned.Precedes(live.Position);

    private void FollowOnce()
    {
        if (_horizon is not { } from)
        {
            SkipToEnd();
            return;
        }

        try
        {
            HistorySlice slice = Read(from.Position);
            lock (Gate)
            {
                // The last watch may have left meanwhile.
                if (_horizon is not null)
                {
                    Dispatch(slice, _liveIndex);
                    _horizon = new(slice.End, slice.Head);
                }
            }
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
        {
            SkipToEnd();
        }
    }

    // Each live watch falls behind, where it fails unless it began after the discarded history.
    private void SkipToEnd()
    {
        (HistoryMark end, StoreHead head) = Feed.FindEnd();
        lock (Gate)
        {
            foreach (StoreWatch watch in _watches.Where(watch => watch.Phase == WatchPhase.Live))
            {
                watch.AdvanceTo(_horizon!.Position);
                Move(watch, WatchPhase.Behind);
            }

            _horizon = _hasWatches ? new(end, head) : null;
        }
    }

    private HistoryMark? NextStart()
    {
        lock (Gate)
        {
            bool prefersNewest = ++_steps % StepsPerNewest == 0;
            HistoryMark? start = null;
            foreach (StoreWatch watch in _behind)
            {
                if (start is not { } best || best.Precedes(watch.Scanned) == prefersNewest)
                {
                    start = watch.Scanned;
                }
            }

            return start;
        }
    }

    // A slice does not serve a watch that has yet to see earlier revisions.
    private static bool Serves(HistorySlice slice, StoreWatch watch) =>
        watch.Phase == WatchPhase.Live || !watch.Scanned.Precedes(slice.Start);

    private void Dispatch(HistorySlice slice, WatchIndex index)
    {
        ScannedBytes += slice.End.Offset - slice.Start.Offset;
        foreach ((LinkedList<StoreWatch> watches, WatchMatch match, HistoryMark before) in slice.Match(index))
        {
            for (LinkedListNode<StoreWatch>? link = watches.First; link is not null;)
            {
                (StoreWatch watch, link) = (link.Value, link.Next);
                if (!Serves(slice, watch) || !watch.Needs(match))
                {
                    continue;
                }

                if (watch.Queue.Count < watch.Queue.Limit || TryGrow(watch.Queue))
                {
                    watch.Enqueue(match);
                }
                else
                {
                    watch.AdvanceTo(before);
                    Move(watch, WatchPhase.Full);
                }
            }
        }
    }

    private void Advance(HistorySlice slice)
    {
        for (LinkedListNode<StoreWatch>? link = _behind.First; link is not null;)
        {
            (StoreWatch watch, link) = (link.Value, link.Next);
            if (Serves(slice, watch))
            {
                watch.AdvanceTo(slice.End);
            }

            if (HasCaughtUp(watch))
            {
                Move(watch, WatchPhase.Live);
                watch.Set.Wake();
            }
        }
    }

    private bool TryGrow(WatchQueue queue)
    {
        if (queue.Limit >= MaxQueued)
        {
            return false;
        }

        if (queue.TryGrow())
        {
            return true;
        }

        // Stalled watches must not keep the memory from those that are read. A sample bounds the search.
        if (_fullWithMemory.Take(16).FirstOrDefault(full => full.Queue.Limit > 2 * queue.Limit) is not { } stalled)
        {
            return false;
        }

        Unlink(stalled.PhaseLink);
        stalled.ShrinkQueue();
        return queue.TryGrow();
    }

    private void Move(StoreWatch watch, WatchPhase phase)
    {
        IndexOf(watch.Phase)?.Remove(watch);
        Unlink(watch.PhaseLink);
        watch.Phase = phase;
        IndexOf(phase)?.Add(watch);
        if (phase == WatchPhase.Behind)
        {
            _behind.AddLast(watch.PhaseLink);
            watch.Set.MarkActive(watch);
            requestCatchUp();
        }
        else if (phase == WatchPhase.Full && watch.Queue.Limit > 2 * WatchQueue.MinLimit)
        {
            _fullWithMemory.AddLast(watch.PhaseLink);
        }
    }

    private WatchIndex? IndexOf(WatchPhase phase) =>
        phase == WatchPhase.Live ? _liveIndex : phase == WatchPhase.Behind ? _behindIndex : null;

    private void FailBehind(Func<HistoryMark, bool> isAffected, Func<HistoryMark, Exception> errorAt)
    {
        lock (Gate)
        {
            foreach (StoreWatch watch in _behind.Where(watch => isAffected(watch.Scanned)).ToArray())
            {
                watch.Fail(() => errorAt(watch.Scanned));
            }
        }
    }

    private void FailAll(Func<Exception> error)
    {
        lock (Gate)
        {
            Array.ForEach([.. _watches], watch => watch.Fail(error));
        }
    }
}

/// <summary>A position, and a head whose history contains it.</summary>
internal sealed class WatchHorizon(HistoryMark position, StoreHead head)
{
    public HistoryMark Position => position;

    public StoreHead Head => head;

    public bool IsAtEnd => position.Offset == head.EndOffset;
}
