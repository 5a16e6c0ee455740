namespace Replication.Grpc.Remote;

/// <summary>The recent round trips to a node. Thread-safe.</summary>
/// <remarks>Handshakes, queues and pauses only ever add time, so the shortest one is the distance.</remarks>
internal sealed class RoundTrips
{
    private const int MinSamples = 3;
    private const int MaxSamples = 8;

    private volatile TimeSpan[] _samples = [];

    /// <summary>Gets the shortest recent round trip; zero if there was none.</summary>
    public TimeSpan Shortest => _samples.DefaultIfEmpty().Min();

    public bool IsMeasured => _samples.Length >= MinSamples;

    // A race loses one sample.
    public void Add(TimeSpan sample) => _samples = [.. _samples.TakeLast(MaxSamples - 1), sample];
}
