using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Kv.Watching;

/// <summary>One watch of a <see cref="WatchSet"/>. Thread-safe, but only the caller that runs the set's rounds may peek
/// and take.</summary>
internal sealed class StoreWatch : IDisposable
{
    private readonly long _firstRevision;
    private readonly int _maxBytes;
    private readonly int _slotBytes;
    private volatile bool _isPaused;
    private int _peeked = int.MaxValue;
    private HistoryMark _delivered;
    private long _historyId;
    private Func<Exception>? _failure;

    public StoreWatch(WatchSet set, ChangeQuery query, HistoryMark start, int slotBytes)
    {
        (Set, Keys, Link) = (set, new(query.Range), new(this));
        (StoreLink, PhaseLink, RangeLink) = (new(this), new(this), new(this));
        (IncludePrevious, RequireLeader) = (query.IncludePrevious, query.RequireLeader);
        (_firstRevision, _maxBytes, _slotBytes) = (query.FromRevision, query.MaxBytes, slotBytes);
        (Scanned, _delivered, _historyId) = (start, start, Dispatcher.Replica.Head!.HistoryId);
        Queue = new(Dispatcher.Replica.Environment.Requests);
    }

    public WatchSet Set { get; }

    public WatchedKeys Keys { get; }

    public bool IncludePrevious { get; }

    public bool RequireLeader { get; }

    /// <summary>Gets or sets what the protocol keeps for this watch.</summary>
    public object? State { get; set; }

    /// <summary>Gets the empty batch that confirms the start. Get it before the first <see cref="Take"/>.</summary>
    public ChangeBatch Started => BatchOf([], Dispatcher.Replica.Head).ToChangeBatch();

    /// <summary>Gets or sets whether the consumer has no credit left. A paused watch delivers no changes.</summary>
    public bool IsPaused
    {
        get => _isPaused;
        set
        {
            lock (Dispatcher.Gate)
            {
                _isPaused = value;
                Set.WakeIfReady(this);
            }
        }
    }

    // The internal members are for the dispatcher and the set, under the dispatcher's lock.
    internal WatchPhase Phase { get; set; }

    /// <summary>Gets a position through which every change is queued or delivered. For a live watch, that also holds
    /// for the dispatcher's position.</summary>
    internal HistoryMark Scanned { get; private set; }

    internal WatchQueue Queue { get; }

    // Its places among the watches of its set, its store, its phase and its range.
    internal LinkedListNode<StoreWatch> Link { get; }

    internal LinkedListNode<StoreWatch> StoreLink { get; }

    internal LinkedListNode<StoreWatch> PhaseLink { get; }

    internal LinkedListNode<StoreWatch> RangeLink { get; }

    internal bool IsListed { get; set; }

    internal bool IsReady => Link.List is not null && (_failure is not null || (Queue.Count > 0 && !_isPaused));

    private WatchDispatcher Dispatcher => Set.Dispatcher;

    public void ThrowIfFailed()
    {
        if (Volatile.Read(ref _failure) is { } failure)
        {
            throw failure();
        }
    }

    /// <summary>Gets the most that the next <see cref="Take"/> returns, without reading it.</summary>
    public ResultSize Peek() => Peek(out _);

    /// <summary>Also gets the last revision of those changes.</summary>
    public ResultSize Peek(out long revision)
    {
        lock (Dispatcher.Gate)
        {
            (_peeked, ResultSize size, revision) = Measure();
            return size;
        }
    }

    /// <summary>Takes the next changes of this round, or only the watch's progress. It may read the disk. It throws if
    /// the watch has failed, and then the caller must dispose it.</summary>
    public WatchBatch Take()
    {
        WatchMatch[] matches;
        lock (Dispatcher.Gate)
        {
            ThrowIfFailed();
            matches = Phase != WatchPhase.Ended && Set.Round is { } round ? Dequeue(round) : [];
        }

        return BatchOf(Read(matches), Set.Round?.Head);
    }

    public void Dispose()
    {
        lock (Dispatcher.Gate)
        {
            if (Link.List is { } list)
            {
                list.Remove(Link);
                End();
                Dispatcher.Slots.Release(_slotBytes);
            }
        }
    }

    internal bool Needs(WatchMatch match) => Scanned.Offset < match.End.Offset && match.End.Revision >= _firstRevision;

    /// <summary>Tells whether the watch has delivered exactly the changes through the position of a round.</summary>
    internal bool HasReached(in HistoryMark position) =>
        Phase != WatchPhase.Ended && !HasQueued(position) && !position.Precedes(_delivered)
        && (Phase == WatchPhase.Live || !Scanned.Precedes(position));

    internal void AdvanceTo(in HistoryMark position) => Scanned = Scanned.Precedes(position) ? position : Scanned;

    internal void Enqueue(WatchMatch match)
    {
        Queue.Enqueue(match);
        match.Readers++;
        Set.MarkActive(this);
        Set.WakeIfReady(this);
    }

    /// <summary>Gives up most of a full queue. A later pass finds those changes again.</summary>
    internal void ShrinkQueue()
    {
        Queue.Shrink();
        Scanned = Queue.Last().End;
    }

    internal void Fail(Func<Exception> error)
    {
        _failure ??= error;
        End();
        Set.MarkActive(this);
        Set.WakeIfReady(this);
    }

    private void End()
    {
        Dispatcher.Remove(this);
        Queue.Clear();
        Queue.Shrink();
    }

    private bool HasQueued(in HistoryMark through) =>
        Queue.TryPeek(out WatchMatch? next) && next.End.Offset <= through.Offset;

    private (int Count, ResultSize Size, long Revision) Measure()
    {
        (int count, ResultSize size, long revision) = (0, default, 0);
        long end = Set.Round?.Position.Offset ?? 0;
        foreach (WatchMatch match in Queue)
        {
            if (match.End.Offset > end || size.Bytes >= _maxBytes || _isPaused)
            {
                break;
            }

            (count, size, revision) = (count + 1, size + match.SizeOf(IncludePrevious), match.End.Revision);
        }

        return (count, size, revision);
    }

    private WatchMatch[] Dequeue(WatchHorizon round)
    {
        HistoryMark scanned = Phase != WatchPhase.Live && Scanned.Precedes(round.Position) ? Scanned : round.Position;

        // The batch gets this head's history id, so it must not come from a history that has been replaced.
        HistoryMark oldest = HasQueued(scanned) ? Queue.Peek().Start : scanned;
        if (!ChangeFeed.Retains(round.Head, oldest))
        {
            throw Dispatcher.Feed.Compacted(round.Head, oldest);
        }

        var matches = new WatchMatch[Math.Min(_peeked, Measure().Count)];
        _peeked = int.MaxValue;
        for (int i = 0; i < matches.Length; i++)
        {
            matches[i] = Queue.Dequeue();
        }

        HistoryMark? reached = !HasQueued(scanned) ? scanned : matches is [.., var last] ? last.End : null;
        if (reached is { } position && !position.Precedes(_delivered))
        {
            (_delivered, _historyId) = (position, round.Head.HistoryId);
        }

        if (Phase == WatchPhase.Full && Queue.Count <= Queue.Limit / 2)
        {
            Dispatcher.Resume(this);
        }

        if (Queue.Count == 0)
        {
            Queue.Shrink();
        }

        Set.WakeIfReady(this);
        return matches;
    }

    private SharedChange[] Read(WatchMatch[] matches)
    {
        if (matches is [var only] && only.Find(IncludePrevious) is { } shared)
        {
            return shared;
        }

        List<SharedChange> changes = new(matches.Length);
        for (int i = 0; i < matches.Length; i++)
        {
            if (matches[i].Find(IncludePrevious) is not { } found)
            {
                return ReadRest(new(matches, i, matches.Length - i), changes);
            }

            changes.AddRange(found);
        }

        return [.. changes];
    }

    private SharedChange[] ReadRest(ArraySegment<WatchMatch> matches, List<SharedChange> changes) =>
        Dispatcher.Feed.ReadHistory(matches[0].Start, (history, _) =>
        {
            foreach (WatchMatch match in matches)
            {
                changes.AddRange(match.Find(IncludePrevious) ?? match.Read(history, Keys.Range, IncludePrevious));
            }

            return changes.ToArray();
        });

    private WatchBatch BatchOf(SharedChange[] changes, StoreHead? head) => new(
        this, changes, new(Dispatcher.Replica.StoreId, _historyId, _delivered.Revision, _delivered.Timestamp),
        hasMore: _delivered.Revision < head?.Revision);
}
