using System.Collections.Concurrent;

namespace Replication.Grpc.Tests.Streams;

/// <summary>Runs an instance of the consumer "c", and records what it delivers.</summary>
internal sealed class RunningConsumer : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _seen = new();

    public RunningConsumer(
        IReplicatedLog log, Action<LogConsumerOptions>? configure = null,
        Func<LogRecord, CancellationToken, Task>? handler = null) =>
        Run = log.CreateConsumer("c", StreamCalls.Quick(configure)).RunAsync(
            (record, token) =>
            {
                _seen.Enqueue(record.ReadString());
                return new(handler?.Invoke(record, token) ?? Task.CompletedTask);
            },
            _stop.Token);

    public Task Run { get; }

    public string Seen => string.Join(' ', _seen);

    public async Task ExpectAsync(string text)
    {
        await UntilAsync(() => Seen.Length >= text.Length || Run.IsCompleted);
        Assert.Null(Run.Exception);
        Assert.Equal(text, Seen);
    }

    public Task StopAsync() => Task.WhenAll(_stop.CancelAsync(), Run);

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
