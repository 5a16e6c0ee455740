namespace Replication.Grpc.Api;

/// <summary>Finds the watches of a stream that have been silent for their progress interval, with one timer. Not
/// thread-safe.</summary>
internal sealed class ProgressSchedule(TimeProvider time, Action wake) : IDisposable
{
    // Deadlines are rounded down to this part of their interval, so that watches share wake-ups and responses.
    private const int StepsPerInterval = 8;

    private readonly long _start = time.GetTimestamp();
    private readonly ITimer _timer =
        time.CreateTimer(_ => wake(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

    private readonly SortedSet<LocalWatch> _watches = new(Comparer<LocalWatch>.Create(
        static (a, b) => (a.CheckAt, a.Output.Id).CompareTo((b.CheckAt, b.Output.Id))));

    public TimeSpan Now => time.GetElapsedTime(_start);

    public void Add(LocalWatch watch)
    {
        if (watch.Query.ProgressInterval is not null && !watch.Output.AcceptsMarks)
        {
            watch.CheckAt = DeadlineOf(watch, watch.SentAt);
            _watches.Add(watch);
        }
    }

    public void Remove(LocalWatch watch) => _watches.Remove(watch);

    /// <summary>Flags and lists the watches that are due, and sets the timer for the next.</summary>
    public void CollectDue(TimeSpan now, HashSet<LocalWatch> due)
    {
        while (_watches.Min is { } watch)
        {
            if (watch.CheckAt > now)
            {
                _timer.Change(watch.CheckAt - now + TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);
                return;
            }

            _watches.Remove(watch);
            watch.CheckAt = DeadlineOf(watch, watch.SentAt);
            if (watch.CheckAt <= now)
            {
                (watch.IsProgressDue, watch.CheckAt) = (true, DeadlineOf(watch, now));
                due.Add(watch);
            }

            _watches.Add(watch);
        }
    }

    public void Dispose() => _timer.Dispose();

    private static TimeSpan DeadlineOf(LocalWatch watch, TimeSpan from)
    {
        long interval = watch.Query.ProgressInterval!.Value.Ticks;
        return new(from.Ticks - (from.Ticks % (interval / StepsPerInterval)) + interval);
    }
}
