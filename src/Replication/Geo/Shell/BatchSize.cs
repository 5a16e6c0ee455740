namespace Replication.Geo.Shell;

/// <summary>The size of the next message of a transfer. It starts small and doubles, so that a slow line whose
/// connections keep breaking still completes some messages.</summary>
internal sealed class BatchSize(int maxBytes)
{
    private const int FirstBytes = 16 << 10;

    public int Bytes { get; private set; } = Math.Min(FirstBytes, maxBytes);

    public void Grow() => Bytes = (int)Math.Min(2L * Bytes, maxBytes);
}
