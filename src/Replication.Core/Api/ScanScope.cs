namespace Replication;

/// <summary>Lets remote stores read ahead for one enumeration, and owns what they read. Thread-safe.</summary>
/// <remarks>Each page remains a call through all wrappers, which may filter, change or route it. The scope
/// travels with the read level (<c>ReadConsistency.Scan</c>), because every kind of read takes one.</remarks>
internal sealed class ScanScope(int maxBytes = ScanScope.DefaultMaxBytes) : IAsyncDisposable
{
    public const int DefaultMaxBytes = 8 << 20;
    private const int MaxRanges = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<object, object> _ranges = [];
    private readonly List<Task> _running = [];

    // Has no timer or link, so it needs no disposal.
    private readonly CancellationTokenSource _ended = new();
    private bool _isDisposed;

    /// <summary>Gets how far to read ahead in one range.</summary>
    public int MaxBytes => maxBytes;

    /// <summary>Finds or adds the state of a range. Returns null if the scope has ended or has too many.</summary>
    public T? GetOrAdd<T>(object key, Func<T> create)
        where T : class
    {
        lock (_lock)
        {
            if (!_ranges.TryGetValue(key, out object? state) && !_isDisposed && _ranges.Count < MaxRanges)
            {
                _ranges[key] = state = create();
            }

            return (T?)state;
        }
    }

    public void Remove(object key)
    {
        lock (_lock)
        {
            _ranges.Remove(key);
        }
    }

    /// <summary>Starts work that disposal cancels and awaits.</summary>
    public void Run(Func<CancellationToken, Task> work)
    {
        Task task = work(_ended.Token);
        lock (_lock)
        {
            _running.RemoveAll(static each => each.IsCompleted);
            _running.Add(task);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task running;
        lock (_lock)
        {
            (_isDisposed, running) = (true, Task.WhenAll(_running));

            // A connection that a scan has opened keeps the scope alive.
            _ranges.Clear();
            _running.Clear();
        }

        await _ended.CancelAsync().ConfigureAwait(false);
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
