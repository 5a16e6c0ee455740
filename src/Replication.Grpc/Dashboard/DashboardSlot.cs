namespace Replication.Grpc.Dashboard;

/// <summary>Owns a server's feed, which exists only if the server has a dashboard. Thread-safe.</summary>
internal sealed class DashboardSlot : IAsyncDisposable
{
    private readonly Lock _lock = new();
    private DashboardFeed? _feed;
    private bool _isDisposed;

    /// <returns>Null after the disposal.</returns>
    public DashboardFeed? Open(Func<DashboardFeed> create)
    {
        lock (_lock)
        {
            return _isDisposed ? null : _feed ??= create();
        }
    }

    public ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            _isDisposed = true;
        }

        return _feed?.DisposeAsync() ?? default;
    }
}
