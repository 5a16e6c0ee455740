using Replication.Primitives;

namespace Replication.Grpc.Remote;

/// <summary>What a client sees of a node while large requests wait for it.</summary>
internal enum NodeActivity
{
    /// <summary>Large requests are on their way to the node, and move.</summary>
    Receiving,

    /// <summary>The node responds, and has all that was sent.</summary>
    Idle,

    /// <summary>Calls should go elsewhere.</summary>
    Lost,
}

/// <summary>Makes the large requests to one node take turns, the earliest deadline first. Thread-safe.</summary>
/// <remarks>HTTP/2 shares a line among all its requests. Started together, they would all end last. Each store has its
/// own window, so that one which is stuck does not hold up the others.</remarks>
internal sealed class UploadQueue(Func<NodeActivity> activity, TimeProvider time) : IDisposable
{
    private const long MinWindowBytes = 256 << 10;
    private const long MaxWindowBytes = 32 << 20;
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // By then a request that has arrived waits for something other than capacity, such as an absent replica.
    private static readonly TimeSpan MaxTurn = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Lane> _lanes = new(StringComparer.Ordinal);
    private readonly long _createdAt = time.GetTimestamp();
    private ITimer? _timer;
    private long _arrivals;
    private bool _isDisposed;

    /// <summary>How a wait ends.</summary>
    public enum Verdict
    {
        Start,

        /// <summary>The request could not end before its deadline.</summary>
        TooLate,

        /// <summary>The node is lost, the client is closed, or the caller has cancelled.</summary>
        Leave,
    }

    private TimeSpan Now => time.GetElapsedTime(_createdAt);

    /// <summary>Queues a request. Dispose of the result when its attempt has ended or is given up.</summary>
    /// <param name="group">The request's group, if it has one.</param>
    /// <param name="bytes">The request's size.</param>
    /// <param name="left">The time that its call has left.</param>
    /// <param name="timeout">The whole time of its call.</param>
    public Turn Enter(string? group, int bytes, TimeSpan left, TimeSpan timeout)
    {
        string store = PartitionName.StoreOf(group ?? "");
        lock (_lock)
        {
            TimeSpan now = Now;
            Lane lane = _lanes.GetValueOrDefault(store) ?? new();
            Turn turn = new(this, lane, bytes, now + left - timeout, timeout);
            if (_isDisposed)
            {
                turn.Decide(Verdict.Leave);
                return turn;
            }

            _lanes[store] = lane;
            _timer ??= StartTimer();
            lane.Waiting.Enqueue(turn, (now + left, ++_arrivals));
            lane.Advance(now);
            return turn;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _timer?.Dispose();
            foreach (Lane lane in _lanes.Values)
            {
                lane.Dismiss();
            }
        }
    }

    // The timer outlives the call that starts it, and must not keep that call's context.
    private ITimer StartTimer()
    {
        using (ExecutionContext.SuppressFlow())
        {
            return time.CreateTimer(_ => Check(), null, CheckInterval, CheckInterval);
        }
    }

    private void Check()
    {
        NodeActivity node = activity();
        lock (_lock)
        {
            TimeSpan now = Now;
            foreach ((string store, Lane lane) in _lanes)
            {
                if (node == NodeActivity.Lost)
                {
                    lane.Dismiss();
                }

                while (node == NodeActivity.Idle && lane.Running.First?.Value is { } oldest
                    && now - oldest.StartedAt >= MaxTurn)
                {
                    lane.Remove(oldest, hasSucceeded: false, now);
                }

                lane.Advance(now);
                if (lane.Running.Count == 0 && now - lane.EndedAt > WriteWindow.Memory)
                {
                    _lanes.Remove(store);
                }
            }

            if (_lanes.Count == 0)
            {
                _timer?.Dispose();
                _timer = null;
            }
        }
    }

    /// <summary>One attempt's place in the queue, and then in the window.</summary>
    internal sealed class Turn(UploadQueue queue, Lane lane, int bytes, TimeSpan calledAt, TimeSpan timeout)
        : IDisposable
    {
        private readonly TaskCompletionSource<Verdict> _verdict =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<Verdict> Decided => _verdict.Task;

        public int Bytes => bytes;

        public TimeSpan StartedAt { get; set; }

        public LinkedListNode<Turn>? Place { get; set; }

        public async ValueTask<Verdict> WaitAsync(CancellationToken token)
        {
            await ((Task)Decided.WaitAsync(token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return token.IsCancellationRequested ? Verdict.Leave : await Decided.ConfigureAwait(false);
        }

        public void Decide(Verdict verdict) => _verdict.TrySetResult(verdict);

        public bool IsTooLate(long pendingBytes, TimeSpan now) =>
            lane.Window.IsTooLate(pendingBytes, now - calledAt, timeout);

        /// <summary>Ends the turn. Only a success tells how fast the node is.</summary>
        public void End(bool hasSucceeded)
        {
            lock (queue._lock)
            {
                Decide(Verdict.Leave);
                if (Place is not null)
                {
                    TimeSpan now = queue.Now;
                    lane.Remove(this, hasSucceeded, now);
                    lane.Advance(now);
                }
            }
        }

        public void Dispose() => End(hasSucceeded: false);
    }

    /// <summary>The requests of one store. Use it under the queue's lock.</summary>
    internal sealed class Lane
    {
        private long _bytesInFlight;
        private long _endedBytes;

        public WriteWindow Window { get; } = new(MinWindowBytes, MaxWindowBytes);

        public PriorityQueue<Turn, (TimeSpan Deadline, long Arrival)> Waiting { get; } = new();

        public LinkedList<Turn> Running { get; } = new();

        public TimeSpan EndedAt { get; private set; }

        public void Advance(TimeSpan now)
        {
            Window.Observe(_endedBytes, _bytesInFlight, now);
            while (Waiting.TryPeek(out Turn? next, out _))
            {
                // The estimate may improve during the wait, so it counts only when the turn has come.
                bool hasRoom = Window.HasRoomBeside(_bytesInFlight);
                if (next.Decided.IsCompleted || next.IsTooLate(hasRoom ? _bytesInFlight + next.Bytes : 0, now))
                {
                    next.Decide(Verdict.TooLate);
                }
                else if (hasRoom)
                {
                    (next.Place, next.StartedAt) = (Running.AddLast(next), now);
                    _bytesInFlight += next.Bytes;
                    next.Decide(Verdict.Start);
                }
                else
                {
                    break;
                }

                Waiting.Dequeue();
            }

            Window.Observe(_endedBytes, _bytesInFlight, now);
        }

        public void Remove(Turn turn, bool hasSucceeded, TimeSpan now)
        {
            Running.Remove(turn.Place!);
            (turn.Place, EndedAt) = (null, now);
            _bytesInFlight -= turn.Bytes;
            if (hasSucceeded)
            {
                _endedBytes += turn.Bytes;
            }
            else
            {
                Window.DropSample(now);
            }
        }

        public void Dismiss()
        {
            while (Waiting.TryDequeue(out Turn? turn, out _))
            {
                turn.Decide(Verdict.Leave);
            }
        }
    }
}
