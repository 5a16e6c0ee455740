using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Takes the date from a test's clock, and timers from the system. Batching and retries would stall on a
/// clock that stands still, and a jump would time out every running call.</summary>
internal sealed class TestWallClock(TimeProvider test) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => test.GetUtcNow();

    /// <summary>Returns a function that tells how far the test has moved its clock since this call.</summary>
    public Func<Instant> StartStopwatch()
    {
        DateTimeOffset origin = GetUtcNow();
        return () => default(Instant) + (GetUtcNow() - origin);
    }
}
