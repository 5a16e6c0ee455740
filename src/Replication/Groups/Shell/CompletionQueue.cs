using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>The calls that a turn has ended, on their way to their callers.</summary>
/// <remarks>
/// Filled and sent by the executor's loop. Where callers have promised not to block, that thread goes on with their
/// code, as long as there is little of it: another one would first have to wake up. Otherwise a pool thread hands the
/// results over, and each continuation is a work item of its own, so that one that blocks holds no other up.
/// </remarks>
internal sealed class CompletionQueue
{
    // Readers look their keys up when they go on. While many do, this thread would not see to the next round.
    private const int ReadsAtOnceMax = 15;

    private readonly MonotonicClock _clock;
    private Batch _batch;
    private Batch? _spare;
    private int _publishing;
    private int _reads;

    // Whether the callers of the last batch took long.
    private bool _takeLong;

    /// <summary>Creates a queue.</summary>
    /// <param name="clock">Tells how long callers take.</param>
    public CompletionQueue(MonotonicClock clock)
    {
        _clock = clock;
        _batch = new Batch(this);
    }

    /// <summary>Gets whether several callers are still being told, so that more calls are about to come.</summary>
    public bool IsPublishing => Volatile.Read(ref _publishing) > 0;

    public void Add(IEndedCall call) => _batch.Calls.Add(call);

    /// <summary>Adds a read that may now be answered.</summary>
    /// <param name="read">The read.</param>
    /// <param name="isForMany">Whether its caller alone reads as much as many.</param>
    public void AddRead(IEndedCall read, bool isForMany)
    {
        _reads += isForMany ? ReadsAtOnceMax + 1 : 1;
        Add(read);
    }

    /// <summary>Takes the only call out, unless it reads as much as many; whoever takes it publishes it.</summary>
    /// <returns>Null, with nothing taken, if there is no such call.</returns>
    public IEndedCall? TakeLone()
    {
        if (_batch.Calls is not [IEndedCall call] || _reads > ReadsAtOnceMax)
        {
            return null;
        }

        _reads = 0;
        _batch.Calls.Clear();
        return call;
    }

    /// <summary>Publishes what was added since the last time.</summary>
    /// <param name="runsAtOnce">Whether callers have promised not to block: their continuations run within this call,
    /// those of many that take long or read on pool threads.</param>
    /// <param name="isAwaited">Whether this thread has something else to do: many continuations go to the pool.</param>
    public void Send(bool runsAtOnce = false, bool isAwaited = false)
    {
        // A lone call saves the hop of the batch: its continuation runs here, or is queued to the pool from here.
        if (TakeLone() is { } lone)
        {
            lone.Publish(runsAtOnce);
            return;
        }

        Batch batch = _batch;
        bool hasManyReads = _reads > ReadsAtOnceMax;
        _reads = 0;
        if (batch.Calls.Count == 0)
        {
            return;
        }

        batch.RunsAtOnce = runsAtOnce;
        Interlocked.Increment(ref _publishing);
        _batch = Interlocked.Exchange(ref _spare, null) ?? new Batch(this);
        if (runsAtOnce && !isAwaited && !hasManyReads && !Volatile.Read(ref _takeLong))
        {
            batch.Begin();
        }
        else
        {
            batch.Queue();
        }
    }

    private sealed class Batch(CompletionQueue owner) : IThreadPoolWorkItem
    {
        // What callers do after their calls is spread over threads, if there is much of it.
        private const int Share = 32;

        // So many callers are told between two looks at the clock.
        private const int Look = 4;

        // So long the thread of a step may be kept from other steps: for each caller about what it would cost another
        // processor to take it over, within bounds.
        private const double CallerMicroseconds = 4;
        private const double MicrosecondsMin = 500;
        private const double MicrosecondsMax = 2000;

        // The first callers find the caches empty: they tell little of the others.
        private const double ColdMicroseconds = 50;

        private int _taken;
        private int _threads;

        public List<IEndedCall> Calls { get; } = [];

        public bool RunsAtOnce { get; set; }

        /// <summary>Publishes on this thread; on pool threads what is too much for that.</summary>
        public void Begin()
        {
            _threads = 1;

            // What callers call next starts together.
            CallHold.Begin();
            try
            {
                PublishWhileShort();
            }
            finally
            {
                // Also if a caller's code has thrown: the others are told.
                if (_taken < Calls.Count)
                {
                    Queue();
                }

                CallHold.End();
                Leave();
            }
        }

        /// <summary>Has a pool thread publish.</summary>
        public void Queue()
        {
            Interlocked.Increment(ref _threads);
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }

        public void Execute()
        {
            int count = Calls.Count;
            int share = RunsAtOnce ? Share : count;
            int first = Interlocked.Add(ref _taken, share) - share;
            int end = Math.Min(first + share, count);
            if (end < count)
            {
                Queue();
            }

            Instant begun = owner._clock.Now;
            Publish(first, end, RunsAtOnce);
            if (first == 0)
            {
                Volatile.Write(ref owner._takeLong, IsLong(begun, end));
            }

            Leave();
        }

        // Nobody else takes calls meanwhile.
        private void PublishWhileShort()
        {
            Instant begun = owner._clock.Now;
            while (_taken < Calls.Count)
            {
                int next = _taken++;
                Publish(next, next + 1, runsAtOnce: true);
                if ((_taken % Look == 0 || _taken == Calls.Count) && IsLong(begun, _taken))
                {
                    Volatile.Write(ref owner._takeLong, true);
                    return;
                }
            }
        }

        private bool IsLong(Instant begun, int published) =>
            ((owner._clock.Now - begun).TotalMicroseconds - ColdMicroseconds) / published * Calls.Count
            > Math.Clamp(CallerMicroseconds * Calls.Count, MicrosecondsMin, MicrosecondsMax);

        private void Leave()
        {
            if (Interlocked.Decrement(ref _threads) == 0)
            {
                Clear();
                Interlocked.Decrement(ref owner._publishing);
                Volatile.Write(ref owner._spare, this);
            }
        }

        private void Publish(int first, int end, bool runsAtOnce)
        {
            for (int i = first; i < end; i++)
            {
                Calls[i].Publish(runsAtOnce);
            }
        }

        private void Clear()
        {
            Calls.Clear();
            _taken = 0;
        }
    }
}

/// <summary>A call that has its result, and whose caller is to be told.</summary>
internal interface IEndedCall
{
    /// <summary>Hands the result over.</summary>
    /// <param name="runsAtOnce">Whether the caller's continuation runs here; a work item of its own otherwise.</param>
    void Publish(bool runsAtOnce);
}
