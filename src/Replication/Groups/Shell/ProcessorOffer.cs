using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>Lets a thread that was just woken have this one's processor first, as long as that is cheap: on a busy
/// machine a stranger takes it instead, for a whole time slice. Callable from any thread.</summary>
/// <param name="clock">Tells how long an offer took.</param>
/// <param name="yield">Gives the processor to whoever waits for it.</param>
internal sealed class ProcessorOffer(MonotonicClock clock, Action yield)
{
    // Long waits take at most one part in so many of all time.
    private const int PauseFactor = 50;

    private static readonly TimeSpan LongWait = TimeSpan.FromMilliseconds(1);

    // The process itself may have stood still.
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    private long _pausedUntil;

    /// <summary>Yields, unless that took long a moment ago.</summary>
    public void Make()
    {
        Instant begun = clock.Now;
        if (begun.Nanoseconds < Volatile.Read(ref _pausedUntil))
        {
            return;
        }

        yield();
        TimeSpan waited = clock.Now - begun;
        if (waited > LongWait)
        {
            TimeSpan pause = waited < PauseMax / PauseFactor ? waited * PauseFactor : PauseMax;
            Volatile.Write(ref _pausedUntil, (begun + waited + pause).Nanoseconds);
        }
    }
}
