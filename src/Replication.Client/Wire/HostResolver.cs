using System.Net;

namespace Replication.Grpc.Wire;

/// <summary>Resolves host names without blocking the caller or the thread pool. Thread-safe.</summary>
/// <remarks>On Linux the framework's asynchronous lookup blocks a pool thread, so each lookup gets its own thread here.
/// Callers share a running lookup: this bounds the threads, and a retry receives the result of a lookup that is slower
/// than the connect timeout. Results are not cached.</remarks>
/// <param name="lookUp">The blocking lookup.</param>
internal sealed class HostResolver(Func<string, IPAddress[]> lookUp)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Task<IPAddress[]>> _running = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Gets the resolver that asks the operating system.</summary>
    public static HostResolver Default { get; } = new(Dns.GetHostAddresses);

    /// <summary>Gets the addresses of a host name or IP literal. The array is shared: do not change it.</summary>
    public Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        if (IPAddress.TryParse(host, out IPAddress? literal))
        {
            return Task.FromResult<IPAddress[]>([literal]);
        }

        lock (_lock)
        {
            if (!_running.TryGetValue(host, out Task<IPAddress[]>? lookup))
            {
                lookup = _running[host] = Task.Factory.StartNew(
                    () => LookUp(host),
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
                    TaskScheduler.Default);

                // Observes a failure that arrives after every caller has given up.
                _ = lookup.ContinueWith(static task => task.Exception, TaskScheduler.Default);
            }

            return lookup.WaitAsync(cancellationToken);
        }
    }

    private IPAddress[] LookUp(string host)
    {
        try
        {
            return lookUp(host);
        }
        finally
        {
            lock (_lock)
            {
                _running.Remove(host);
            }
        }
    }
}
