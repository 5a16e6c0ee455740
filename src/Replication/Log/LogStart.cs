namespace Replication.Log;

/// <summary>Where a reader starts. The default value is <see cref="Beginning"/>.</summary>
public readonly record struct LogStart
{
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

    /// <summary>Starts at a position, from 1.</summary>
    public static LogStart At(long position)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(position, 1);
        return new() { Position = position };
    }

    /// <summary>Starts at the first kept record that was appended at or after a time, or else at the end.</summary>
    public static LogStart At(DateTimeOffset time) => new() { Time = time };
}
