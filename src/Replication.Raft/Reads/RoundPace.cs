using Replication.Raft.Primitives;

namespace Replication.Raft.Reads;

/// <summary>Times a leader's rounds or a follower's requests, to decide how closely they may overlap.</summary>
/// <remarks>Overlap hides distance. Between nearby peers a slow round means busy processors, and further rounds would
/// add to their work. So the estimate follows the quickest rounds, and rises slowly.</remarks>
internal sealed class RoundPace
{
    public static readonly TimeSpan DistantSpacing = TimeSpan.FromMicroseconds(500);

    private const int RiseDivisor = 1024;
    private static readonly TimeSpan NearSpacing = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan DistantRoundTrip = TimeSpan.FromMilliseconds(1);

    private TimeSpan _roundTrip = TimeSpan.MaxValue;
    private (long Round, Instant SentAt)? _timed;

    /// <summary>Gets the least time between overlapping rounds.</summary>
    public TimeSpan Spacing => _roundTrip < DistantRoundTrip ? NearSpacing : DistantSpacing;

    /// <summary>Starts over for another leader.</summary>
    public void Reset() => (_roundTrip, _timed) = (TimeSpan.MaxValue, null);

    public void Sent(long round, Instant now) => _timed ??= (round, now);

    public void Answered(long round, Instant now)
    {
        if (_timed is { } timed && timed.Round <= round)
        {
            TimeSpan took = now - timed.SentAt;
            _roundTrip = took < _roundTrip ? took : _roundTrip + ((took - _roundTrip) / RiseDivisor);
            _timed = null;
        }
    }
}
