namespace Replication.Groups.Persistence;

/// <summary>How long a flush takes, from its hand-over until the executor hears of it; by the quick ones, because
/// others also waited for the machine's other work.</summary>
internal struct FlushPace
{
    /// <summary>From here on waiting for callers who are on their way costs less than a flush of their own.</summary>
    public static readonly TimeSpan Slow = TimeSpan.FromMilliseconds(1);

    /// <summary>From here on a flush of their own, beside the one under way, costs less than waiting for its
    /// end.</summary>
    public static readonly TimeSpan VerySlow = TimeSpan.FromMilliseconds(3);

    private TimeSpan _time;

    /// <summary>Gets whether the disk is slower than callers come back.</summary>
    public readonly bool IsSlow => _time >= Slow;

    /// <summary>Gets whether flushes should overlap.</summary>
    public readonly bool IsVerySlow => _time >= VerySlow;

    /// <summary>Takes note of a flush.</summary>
    /// <param name="took">How long it took.</param>
    public void Add(TimeSpan took) => _time = took < _time ? took : _time + ((took - _time) / 16);
}
