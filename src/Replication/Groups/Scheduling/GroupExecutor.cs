using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Groups.Scheduling;

/// <summary>Runs the groups it owns, turn by turn: no thread, lock, wait or clock of its own.</summary>
/// <remarks>
/// A turn delivers what is in the inbox, steps every ready group once, hands ONE batch for all of them to the
/// write-ahead log, goes on without waiting, and applies. Durability comes back as an item. An exception out of a turn
/// means that the host is faulted: <see cref="Fail"/> is called, and every later item is refused.
/// </remarks>
internal sealed class GroupExecutor
{
    private readonly List<ReplicaGroup> _groups = [];

    // When each of the groups is due, in one piece of memory: of thousands a few are due at a time.
    private readonly List<Instant> _deadlines = [];
    private readonly IInbox _log;
    private readonly IInbox _durable;
    private readonly DiskSpaceWatch _space;
    private readonly SegmentCleaner _cleaner;
    private readonly Stack<PersistBatch> _batches = new();
    private readonly List<ReplicaGroup> _waitingForFlush = [];
    private List<ReplicaGroup> _ready = [];
    private List<ReplicaGroup> _stepping = [];
    private Instant _earliest;
    private TimeSpan _patience;
    private Instant _flushDueAt = Instant.Never;
    private int _batchesUnderWay;
    private FlushPace _flushPace;
    private StallWatch _stalls = new();
    private bool _isDiskHanging;
    private bool _isLeaving;
    private Exception? _error;

    /// <summary>Creates an executor without groups.</summary>
    /// <param name="turn">What its groups share.</param>
    /// <param name="log">The inbox of the write-ahead log's writer.</param>
    /// <param name="wal">The log, which is cleaned when it is too long.</param>
    /// <param name="files">The disk whose free space is watched.</param>
    /// <param name="reserveBytes">The free bytes below which writes are rejected.</param>
    /// <param name="durable">Where batches come home from the log; null for the executor's own inbox.</param>
    public GroupExecutor(
        TurnContext turn, IInbox log, WriteAheadLog wal, IFileSystem files, long reserveBytes, IInbox? durable = null)
    {
        Turn = turn;
        _log = log;
        _space = new DiskSpaceWatch(turn, files, reserveBytes);
        _durable = durable ?? turn.Home;
        _cleaner = new SegmentCleaner(wal, _groups);
        turn.Batch = new PersistBatch(_durable);
    }

    /// <summary>Gets what the groups of this executor share.</summary>
    public TurnContext Turn { get; }

    /// <summary>Gets the groups.</summary>
    public IReadOnlyList<ReplicaGroup> Groups => _groups;

    /// <summary>Gets when a turn is wanted at the latest, if nothing is posted before; the past if there is more to
    /// do at once.</summary>
    public Instant NextDeadline => _ready.Count > 0
        ? default
        : Instant.Min(Instant.Min(_earliest, _space.Deadline), Instant.Min(_flushDueAt, _stalls.LookAt));

    /// <summary>Gets whether the last turn ended early, for an answer to leave: a short one should follow at once.
    /// Without new items that happens a few times in a row at most.</summary>
    public bool HasPaused => _ready is [{ Applying.HasPaused: true }];

    /// <summary>Gets whether nothing of any client is pending and no leadership is being handed over: it is, or nobody
    /// could take it.</summary>
    public bool IsDrained
    {
        get
        {
            foreach (ReplicaGroup group in _groups)
            {
                if (_error is null && !group.IsDrained)
                {
                    return false;
                }
            }

            return true;
        }
    }

    /// <summary>Gets whether leadership was given away, and is handed over no more: another node has it, or nobody
    /// could take it.</summary>
    public bool HasHandedOver => _isLeaving && _groups.TrueForAll(group => group.Raft.TransferTarget.IsNone);

    /// <summary>Takes a group over, before the first turn.</summary>
    /// <param name="group">The group.</param>
    public void Add(ReplicaGroup group)
    {
        group.Slot.Executor = this;
        group.Slot.Position = _groups.Count;
        _groups.Add(group);
        _deadlines.Add(Instant.Never);
        _cleaner.Added(group);
        _stalls.Tolerance = group.Config.HeartbeatInterval;
        _patience = group.Config.ElectionTimeoutMax > _patience ? group.Config.ElectionTimeoutMax : _patience;
        MarkReady(group);
    }

    /// <summary>Gives a group up, within a turn: what is durable of it needs no place in the log any more.</summary>
    /// <param name="group">The group.</param>
    /// <param name="removal">What its calls end with.</param>
    public void Remove(ReplicaGroup group, Exception removal)
    {
        Detach(group, removal);
        Turn.Batch.Wal.Forget(group.Id);
    }

    /// <summary>Stops a group within a turn. The log keeps its records.</summary>
    public void Detach(ReplicaGroup group, Exception removal)
    {
        group.Remove(removal);
        _groups.RemoveAt(group.Slot.Position);
        _deadlines.RemoveAt(group.Slot.Position);
        for (int i = group.Slot.Position; i < _groups.Count; i++)
        {
            _groups[i].Slot.Position = i;
        }

        _ready.Remove(group);
        Proposer = Proposer == group.Slot ? null : Proposer;
        _cleaner.Removed();
    }

    /// <summary>Writes a batch that has its own completion, after those of earlier turns.</summary>
    public void PersistAlone(PersistBatch batch) => _log.Post(batch);

    /// <summary>Has a group looked at in this turn, or in the next.</summary>
    /// <param name="group">The group.</param>
    public void MarkReady(ReplicaGroup group)
    {
        if (!group.Slot.IsReady && group.Slot.Removal is null)
        {
            group.Slot.IsReady = true;
            _ready.Add(group);
        }
    }

    /// <summary>Gets how many flushes the log's writer has under way at most, on a slow disk.</summary>
    public int FlushesMax { get; init; } = 1;

    /// <summary>Gets whether another batch of this executor would have to wait for a flush under way.</summary>
    public bool IsFlushing => _batchesUnderWay >= (FlushesOverlap ? FlushesMax : 1);

    /// <summary>Gets whether a batch gets its own flush while others are under way.</summary>
    public bool FlushesOverlap => FlushesMax > 1 && _flushPace.IsSlow;

    /// <summary>Gets or sets the group that proposed last.</summary>
    public GroupSlot? Proposer { get; set; }

    /// <summary>Gets whether a flush keeps the next one waiting for longer than callers need to come back.</summary>
    public bool IsDiskSlow => _flushPace.IsSlow && !FlushesOverlap;

    /// <summary>Has a group looked at again when a batch need not wait for a flush.</summary>
    /// <param name="group">The group.</param>
    public void WaitForFlush(ReplicaGroup group)
    {
        if (!group.Slot.WaitsForFlush)
        {
            group.Slot.WaitsForFlush = true;
            _waitingForFlush.Add(group);
        }
    }

    /// <summary>Runs a turn.</summary>
    /// <param name="now">The current moment; never earlier than in the turn before.</param>
    /// <param name="utcUnixMilliseconds">The wall clock in milliseconds since 1970-01-01 UTC, for log time.</param>
    /// <param name="items">What was in the inbox, in order; null if it was empty.</param>
    public void RunTurn(Instant now, long utcUnixMilliseconds, InboxItem? items)
    {
        Turn.Now = now;
        Turn.WallUnixMilliseconds = utcUnixMilliseconds;
        Turn.UtcUnixMilliseconds = Turn.Clock.Read(utcUnixMilliseconds, now);
        TimeSpan stall = _stalls.TurnBegins(now, hasItems: items is not null);
        if (stall > TimeSpan.Zero)
        {
            TellOf(stall);
        }

        Deliver(items);
        if (_error is not null)
        {
            return;
        }

        _space.Run();
        if (now >= _flushDueAt)
        {
            DiskHangs(stall);
        }

        if (now >= _earliest)
        {
            WakeDue(now);
        }

        (_ready, _stepping) = (_stepping, _ready);
        foreach (ReplicaGroup group in _stepping)
        {
            group.Slot.IsReady = false;
            group.StepCore();
        }

        SendAndHandOver();
        foreach (ReplicaGroup group in _stepping)
        {
            group.ApplyCommitted(isAlone: _stepping.Count == 1);
            _deadlines[group.Slot.Position] = group.Deadline;
            _earliest = Instant.Min(_earliest, group.Deadline);
            if (group.Applying.HasMoreToApply)
            {
                MarkReady(group);
            }
        }

        _stepping.Clear();
        _stalls.TurnEnded(now, NextDeadline);
        Turn.Messages.Leave();
    }

    /// <summary>The host is faulted: ends everything that waits, and everything that comes later.</summary>
    /// <param name="error">Why.</param>
    public void Fail(Exception error)
    {
        if (_error is not null)
        {
            return;
        }

        _error = error;
        _earliest = Instant.Never;
        _space.Stop();
        _flushDueAt = Instant.Never;
        _stalls = new();
        foreach (ReplicaGroup group in _groups)
        {
            group.Fail(error);
        }

        _ready.Clear();
        Turn.Messages.Leave();
    }

    /// <summary>Gives leadership away, before a stop.</summary>
    public void BeginHandOver()
    {
        _isLeaving = true;
        GiveLeadershipAway();
    }

    /// <summary>Refuses new work from now on, and gives away what leadership came meanwhile.</summary>
    public void BeginStop()
    {
        Turn.IsStopping = true;
        GiveLeadershipAway();
    }

    /// <summary>Takes a batch back for use: what it held is durable.</summary>
    /// <param name="batch">The batch, cleared.</param>
    public void Recycle(PersistBatch batch)
    {
        _flushPace.Add(Turn.Now - batch.HandedOverAt);
        ReleaseReceived(batch);
        _batches.Push(batch);
        _cleaner.Returned();
        _flushDueAt = --_batchesUnderWay > 0 ? Turn.Now + _patience : Instant.Never;
        _isDiskHanging = false;
        if (IsFlushing)
        {
            return;
        }

        foreach (ReplicaGroup group in _waitingForFlush)
        {
            group.Slot.WaitsForFlush = false;
            MarkReady(group);
        }

        _waitingForFlush.Clear();
    }

    /// <summary>The way to a peer broke.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="hasClosed">Whether it closed the connection itself.</param>
    public void Disconnected(NodeId peer, bool hasClosed)
    {
        foreach (ReplicaGroup group in _groups)
        {
            group.Disconnected(peer, hasClosed);
        }
    }

    /// <summary>Takes a measurement of the disk.</summary>
    /// <param name="freeBytes">The free bytes.</param>
    /// <param name="totalBytes">The disk's size; 0 if it is unknown.</param>
    public void FreeSpaceIs(long freeBytes, long totalBytes)
    {
        if (!_space.Measured(freeBytes, totalBytes))
        {
            return;
        }

        _cleaner.Look(_space.CopyBytesMax);
        if (Turn.IsDiskFull)
        {
            // Each time anew: an election may have brought the lead back.
            _groups.ForEach(static group => group.DiskIsFull());
        }
    }

    private void Deliver(InboxItem? items)
    {
        while (items is not null)
        {
            ExecutorItem item = (ExecutorItem)items;
            items = item.Next;
            item.Next = null;
            if ((_error ?? item.Addressee?.Slot.Removal) is { } refusal)
            {
                item.Refuse(refusal);
            }
            else
            {
                Deliver(item, items);
            }
        }
    }

    // What came behind an item that failed is not lost: it is refused with the same error.
    private void Deliver(ExecutorItem item, InboxItem? rest)
    {
        try
        {
            item.Deliver(this);
        }
        catch (Exception error)
        {
            Fail(error);
            Deliver(rest);
            throw;
        }
    }

    private void TellOf(TimeSpan stall)
    {
        if (IsLong(stall))
        {
            Turn.Logger.StoodStill((long)stall.TotalMilliseconds);
        }

        if (_stalls.TryTell(Turn.Now, stall))
        {
            Stalled input = new(stall);
            foreach (ReplicaGroup group in _groups)
            {
                group.Stalled(input);
            }
        }
    }

    // By default as long as the shortest election timeout.
    private bool IsLong(TimeSpan stall) => stall > _patience / 2;

    private void WakeDue(Instant now)
    {
        _earliest = Instant.Never;
        for (int i = 0; i < _deadlines.Count; i++)
        {
            Instant deadline = _deadlines[i];
            if (deadline <= now)
            {
                MarkReady(_groups[i]);
            }
            else
            {
                _earliest = Instant.Min(_earliest, deadline);
            }
        }
    }

    // Messages go first: the peers' flushes run in parallel with this node's, and start a network hop later.
    private void SendAndHandOver()
    {
        Turn.Messages.Leave();
        _cleaner.Run();
        HandOverBatch();
    }

    private void ReleaseReceived(PersistBatch batch)
    {
        Turn.Memory.Received.Add(-batch.ReceivedBytes);
        batch.ReceivedBytes = 0;
    }

    private void HandOverBatch()
    {
        if (Turn.Batch.Wal.IsEmpty)
        {
            ReleaseReceived(Turn.Batch);
            return;
        }

        _cleaner.HandedOver();
        _space.Written(Turn.Batch.Wal.PayloadBytes);
        if (_batchesUnderWay++ == 0)
        {
            _flushDueAt = Turn.Now + _patience;
        }

        Turn.Batch.HandedOverAt = Turn.Now;
        Turn.Disk.Flushes.Started(Turn.Now);
        Turn.Batch.MayOverlap = FlushesOverlap;
        _log.Post(Turn.Batch);
        Turn.Batch = _batches.Count > 0 ? _batches.Pop() : new PersistBatch(_durable);
    }

    // A leader shows nothing that its own disk has not: as long as the disk finishes nothing it is as good as dead, but
    // its heartbeats would keep the others from electing a better one.
    private void DiskHangs(TimeSpan stall)
    {
        _flushDueAt = Turn.Now + _patience;

        // The log's writer may have stood still with this thread.
        if (!_isDiskHanging && !IsLong(stall))
        {
            _isDiskHanging = true;
            Turn.Logger.DiskFinishesNothing(_batchesUnderWay, (long)_patience.TotalMilliseconds);
        }

        // Each time anew: a leader that is handing over doesn't take it up.
        foreach (ReplicaGroup group in _groups)
        {
            group.DiskHangs();
        }
    }

    private void GiveLeadershipAway()
    {
        foreach (ReplicaGroup group in _groups)
        {
            group.TransferLeadership(NodeId.None);
        }
    }
}
