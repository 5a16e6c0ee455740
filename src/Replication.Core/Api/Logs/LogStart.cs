namespace Replication;

/// <summary>Where a reader starts. The default value is <see cref="Beginning"/>.</summary>
public readonly record struct LogStart
{
    internal static readonly long MinUnixMilliseconds = DateTimeOffset.MinValue.ToUnixTimeMilliseconds();
    internal static readonly long MaxUnixMilliseconds = DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    /// <summary>Gets the start at the first record kept.</summary>
    public static LogStart Beginning => default;

    /// <summary>Gets the start after the last record.</summary>
    public static LogStart End => new() { IsEnd = true };

    /// <summary>Gets whether this is <see cref="End"/>.</summary>
    public bool IsEnd { get; private init; }

    /// <summary>Gets the position, if one was given.</summary>
    public long? Position { get; private init; }

    /// <summary>Gets the time, if one was given.</summary>
    public DateTimeOffset? Time { get; private init; }

    internal long? UnixMilliseconds => Time?.ToUnixTimeMilliseconds();

    /// <summary>Starts at a position, from 1.</summary>
    public static LogStart At(long position)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(position, 1);
        return new() { Position = position };
    }

    /// <summary>Starts at the first kept record that was appended at or after a time, or else at the end.</summary>
    /// <remarks>The time is rounded down to a millisecond.</remarks>
    public static LogStart At(DateTimeOffset time) => new() { Time = time };

    internal static LogStart AtUnixMilliseconds(long time) => At(DateTimeOffset.FromUnixTimeMilliseconds(time));
}
