namespace Replication.Groups.Persistence;

/// <summary>How long a flush takes, from its hand-over until the executor hears of it; by the quick ones, because
/// others also waited for the machine's other work.</summary>
internal struct FlushPace
{
    /// <summary>From here on flushes overlap. If they may not, a leader waits for callers who are on their way.
    /// </summary>
    public static readonly TimeSpan Slow = TimeSpan.FromMilliseconds(1);

    private TimeSpan _time;

    /// <summary>Gets whether the disk is slower than callers come back.</summary>
    public readonly bool IsSlow => _time >= Slow;

    /// <summary>Takes note of a flush.</summary>
    /// <param name="took">How long it took.</param>
    public void Add(TimeSpan took) => _time = took < _time ? took : _time + ((took - _time) / 16);
}
