using Replication;

namespace Harness.Regions;

/// <summary>Repeats an operator's step through the errors that faults cause.</summary>
internal static class Retry
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(90);

    public static Task RunAsync(string step, Func<CancellationToken, Task> action, CancellationToken stop = default) =>
        UntilAsync(step, async token =>
        {
            await action(token);
            return true;
        }, stop);

    /// <exception cref="TimeoutException">The condition did not become true in time.</exception>
    public static async Task UntilAsync(
        string step, Func<CancellationToken, Task<bool>> condition, CancellationToken stop = default)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        limit.CancelAfter(Limit);
        string? lastError = null;
        while (!limit.IsCancellationRequested)
        {
            try
            {
                if (await condition(limit.Token))
                {
                    return;
                }
            }
            catch (ReplicationException error)
            {
                lastError = error.Message;
            }
            catch (OperationCanceledException) when (limit.IsCancellationRequested)
            {
                break;
            }

            await Task.Delay(200, stop);
        }

        stop.ThrowIfCancellationRequested();
        throw new TimeoutException($"Could not {step} within {Limit.TotalSeconds} s. {lastError}");
    }
}
