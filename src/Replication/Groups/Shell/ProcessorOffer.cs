using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>Lets a thread that was just woken have this one's processor first, as long as that is cheap: on a busy
/// machine a stranger takes it instead, for a whole time slice. Callable from any thread.</summary>
/// <param name="clock">Tells how long an offer took.</param>
/// <param name="yield">Gives the processor to whoever waits for it.</param>
internal sealed class ProcessorOffer(MonotonicClock clock, Action yield)
{
    /// <summary>An offer that takes longer was taken by a stranger.</summary>
    public static readonly TimeSpan LongWait = TimeSpan.FromMilliseconds(1);

    // Where long waits are the rule, they take about one part in so many of all time.
    private const int PauseFactor = 50;

    // The three offers before the last: one long wait among many short ones is a checkpoint or a collection.
    private const int Recent = 0b1110;

    // Time without a pause counts towards the next ones, up to this: a virtual machine stands still in short bursts.
    private const long CreditNanoseconds = 250_000_000;

    // The process itself may have stood still.
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    private long _pausedUntil = long.MinValue;

    // A bit for each offer, the last one lowest: whether it took long. Threads that meet here may lose one.
    private int _longWaits;

    /// <summary>Yields, unless that took long repeatedly a moment ago.</summary>
    public void Make()
    {
        Instant begun = clock.Now;
        if (begun.Nanoseconds < Volatile.Read(ref _pausedUntil))
        {
            return;
        }

        yield();
        Instant ended = clock.Now;
        TimeSpan waited = ended - begun;
        int longWaits = _longWaits = (_longWaits << 1) | (waited > LongWait ? 1 : 0);
        if (waited > LongWait && (longWaits & Recent) != 0)
        {
            TimeSpan pause = waited < PauseMax / PauseFactor ? waited * PauseFactor : PauseMax;
            Instant from = new(Math.Max(Volatile.Read(ref _pausedUntil), ended.Nanoseconds - CreditNanoseconds));
            Volatile.Write(ref _pausedUntil, Instant.Min(from + pause, ended + PauseMax).Nanoseconds);
        }
    }
}
