using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Kv.Watching;

/// <summary>The watches that one stream has on one store. They share a wake-up, a progress mark and a leader check.
/// Thread-safe, but one caller at a time runs rounds.</summary>
/// <remarks>No watch delivers beyond the position of the current round. So that position neither overtakes an event nor
/// falls behind one.</remarks>
/// <param name="dispatcher">The store's dispatcher.</param>
/// <param name="wake">Asks for a round. It is called on any thread and under a lock, so it must only signal.</param>
internal sealed class WatchSet(WatchDispatcher dispatcher, Action wake) : IDisposable
{
    private const int MaxLeaderlessChecks = 3;

    // Each watch is in one of these two. An idle watch is live, and has delivered all its changes.
    private readonly LinkedList<StoreWatch> _idle = [];
    private readonly LinkedList<StoreWatch> _active = [];
    private readonly List<StoreWatch> _ready = [];
    private StoreWatch? _nearlyLive;
    private int _leaderlessChecks;
    private bool _isWoken;
    private bool _isDisposed;

    public WatchDispatcher Dispatcher => dispatcher;

    /// <summary>Gets the end of the current round; null if the store had no watch when it began.</summary>
    public WatchHorizon? Round { get; private set; }

    /// <summary>Gets the position of the round. It includes all that was published when the round began.</summary>
    public StorePosition Position =>
        Round is { } round ? dispatcher.Feed.PositionOf(round.Position, round.Head) : default;

    /// <summary>Starts a watch after a position. It skips the revisions before that of the query.</summary>
    /// <exception cref="KeyValueStoreException">There are too many watches.</exception>
    public StoreWatch Add(ChangeQuery query, HistoryMark start, object? state, int fixedBytes = WatchSlots.WatchBytes)
    {
        lock (dispatcher.Gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            int slotBytes = dispatcher.Slots.Take(query.Range, fixedBytes);
            StoreWatch watch = new(this, query, start, slotBytes) { State = state };
            _active.AddLast(watch.Link);
            dispatcher.Resume(watch);
            if (dispatcher.Replica.Head!.EndOffset - start.Offset < dispatcher.StepBytes / 4
                && (_nearlyLive is not { Phase: WatchPhase.Behind } || start.Precedes(_nearlyLive.Scanned)))
            {
                _nearlyLive = watch;
            }

            return watch;
        }
    }

    /// <summary>Begins a round, and lists the watches that have failed or can deliver changes. It may read
    /// the disk, and never throws.</summary>
    public void BeginRound(List<StoreWatch> ready)
    {
        dispatcher.Follow();
        if (_nearlyLive is not null)
        {
            CatchUpNewWatches();
        }

        ready.Clear();
        lock (dispatcher.Gate)
        {
            (Round, _isWoken) = (dispatcher.Horizon, false);
            foreach (StoreWatch watch in _ready)
            {
                watch.IsListed = watch.IsReady;
                if (watch.IsListed)
                {
                    ready.Add(watch);
                }
            }

            _ready.Clear();
            _ready.AddRange(ready);
        }
    }

    /// <summary>Lists the watches for which <see cref="Position"/> must not be reported as progress.</summary>
    public void FindLagging(List<StoreWatch> lagging)
    {
        lagging.Clear();
        lock (dispatcher.Gate)
        {
            for (LinkedListNode<StoreWatch>? link = _active.First, next; link is not null; link = next)
            {
                next = link.Next;
                if (Round is null || !link.Value.HasReached(Round.Position))
                {
                    lagging.Add(link.Value);
                }
                else if (link.Value is { Phase: WatchPhase.Live, Queue.Count: 0 })
                {
                    _active.Remove(link);
                    _idle.AddLast(link);
                }
            }
        }
    }

    /// <summary>Fails the watches that require a leader if several checks in a row find none. Call it once a second.
    /// </summary>
    public void CheckLeader()
    {
        LocalReplica replica = dispatcher.Replica;
        RaftStatus status = replica.Group.Status.Raft;
        bool hasLeader = !status.Leader.IsNone && status.Membership.Find(replica.Node) is not null;
        lock (dispatcher.Gate)
        {
            _leaderlessChecks = hasLeader ? 0 : _leaderlessChecks + 1;
            if (_leaderlessChecks >= MaxLeaderlessChecks)
            {
                Array.ForEach(Array.FindAll(Watches(), watch => watch.RequireLeader), watch => watch.Fail(NoLeader));
            }
        }

        Exception NoLeader() => new QuorumUnavailableException(
            $"Store '{replica.Name}': node {replica.Node} has no leader. Resume the watch at another node.",
            RejectReason.NoQuorum, NodeId.None);
    }

    public void Dispose()
    {
        StoreWatch[] open;
        lock (dispatcher.Gate)
        {
            (_isDisposed, open) = (true, Watches());
        }

        Array.ForEach(open, watch => watch.Dispose());
    }

    // The dispatcher and the watches call the following under the dispatcher's lock.
    internal void MarkActive(StoreWatch watch)
    {
        if (watch.Link.List == _idle)
        {
            _idle.Remove(watch.Link);
            _active.AddLast(watch.Link);
        }
    }

    internal void WakeIfReady(StoreWatch watch)
    {
        if (!watch.IsReady)
        {
            return;
        }

        if (!watch.IsListed)
        {
            watch.IsListed = true;
            _ready.Add(watch);
        }

        Wake();
    }

    internal void Wake()
    {
        if (!_isWoken)
        {
            _isWoken = true;
            wake();
        }
    }

    // Most watches start just before the end. Their first round serves them, without a wait for another thread.
    private void CatchUpNewWatches()
    {
        HistoryMark? start;
        lock (dispatcher.Gate)
        {
            start = _nearlyLive is { Phase: WatchPhase.Behind } ? _nearlyLive.Scanned : null;
            _nearlyLive = null;
        }

        if (start is { } position)
        {
            dispatcher.CatchUpFrom(position);
        }
    }

    private StoreWatch[] Watches() => [.. _active, .. _idle];
}
