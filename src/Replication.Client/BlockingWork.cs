using System.Diagnostics.CodeAnalysis;

namespace Replication.Grpc;

/// <summary>Runs rare blocking calls one at a time on a dedicated thread, so that a slow disk holds up neither a socket
/// thread nor the thread pool.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore's wait handle is never created.")]
internal sealed class BlockingWork
{
    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>Runs a call. The token ends only the wait for earlier calls.</summary>
    public async Task<T> RunAsync<T>(Func<T> work, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await Task.Factory.StartNew(
                work,
                CancellationToken.None,
                TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
                TaskScheduler.Default).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }
}
