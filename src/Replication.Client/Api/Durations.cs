namespace Replication.Grpc.Api;

/// <summary>Converts durations to and from milliseconds. The store checks their bounds.</summary>
internal static class Durations
{
    /// <summary>Saturates instead of overflowing. NaN becomes zero.</summary>
    public static TimeSpan FromMs(double milliseconds) =>
        new(long.CreateSaturating(Math.Round(milliseconds * TimeSpan.TicksPerMillisecond)));

    public static TimeSpan? FromOptionalMs(long milliseconds) => milliseconds == 0 ? null : FromMs(milliseconds);

    /// <summary>Rounds away from zero, so that a time to live is never shortened.</summary>
    public static long ToMs(TimeSpan duration) =>
        (duration.Ticks / TimeSpan.TicksPerMillisecond) + Math.Sign(duration.Ticks % TimeSpan.TicksPerMillisecond);

    /// <exception cref="ArgumentOutOfRangeException">It is zero, which on the wire would mean none.</exception>
    public static long ToOptionalMs(TimeSpan? duration, string name) => duration == TimeSpan.Zero
        ? throw new ArgumentOutOfRangeException(name, duration, "The duration must be positive, or null for none.")
        : ToMs(duration.GetValueOrDefault());
}
