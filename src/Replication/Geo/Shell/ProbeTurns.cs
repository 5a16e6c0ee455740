using System.Diagnostics.CodeAnalysis;

namespace Replication.Geo.Shell;

/// <summary>Limits the probes with which a node's managed links start to copy. Thread-safe.</summary>
/// <remarks>A change of the cluster's role wakes all groups at once. Thousands of calls would delay each other and the
/// heartbeat past their timeouts, and the transport would then replace the connection under them all.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class ProbeTurns
{
    private const int MaxParallel = 128;

    private readonly SemaphoreSlim _free = new(MaxParallel);

    public async ValueTask<T> RunAsync<T>(Func<ValueTask<T>> probe, CancellationToken cancellationToken)
    {
        await _free.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await probe().ConfigureAwait(false);
        }
        finally
        {
            _free.Release();
        }
    }
}
