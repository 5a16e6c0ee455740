using System.Diagnostics;
using System.Net.Sockets;
using Replication;

namespace MultiRegion;

/// <summary>Prints the steps of the scenario, and repeats each until it succeeds or times out.</summary>
internal sealed class Steps(CancellationToken stop)
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    public void Say(string text) => Console.WriteLine($"{_clock.Elapsed.TotalSeconds,5:F1} s  {text}");

    public Task DoAsync(string step, Func<CancellationToken, Task> action) => UntilAsync(step, async token =>
    {
        await action(token);
        return true;
    });

    public async Task UntilAsync(string step, Func<CancellationToken, Task<bool>> condition)
    {
        Say(step);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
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

                lastError = null;
            }
            catch (Exception e) when (e is ReplicationException or HttpRequestException or SocketException)
            {
                lastError = e.Message;
            }
            catch (OperationCanceledException) when (limit.IsCancellationRequested)
            {
                break;
            }

            await Task.Delay(200, stop);
        }

        stop.ThrowIfCancellationRequested();
        throw new TimeoutException($"'{step}' did not finish in {Limit.TotalMinutes} minutes. {lastError}");
    }
}
