using System.Collections.Concurrent;
using Replication.Patterns.Queues;

namespace Replication.AspNetCore.Tests.Queues;

/// <summary>Runs instances of the handler of the queue "work", and stops them after the test.</summary>
public abstract class QueueTestBase : Applications
{
    private readonly List<Instance> _instances = [];

    protected IKeyValueStore Data { get; set; } = null!;

    protected JsonQueue<string> Work => new(Data, "work");

    protected JsonCollection<long> Counts => new(Data, "counts/");

    protected ConcurrentQueue<string> Seen { get; } = [];

    private protected LoggedEvents Log { get; } = new();

    public override async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_instances.Select(instance => instance.StopAsync()));
        await base.DisposeAsync();
    }

    protected static string[] Numbers(int count) => [.. Enumerable.Range(0, count).Select(number => $"{number}")];

    protected Instance Consume(
        Func<QueueMessage<string>, CancellationToken, ValueTask>? handler = null,
        Action<QueueHandlerOptions>? configure = null, JsonQueue<string>? queue = null)
    {
        QueueHandlerOptions options = new()
        {
            RetryDelay = TimeSpan.FromMilliseconds(10),
            ShutdownGracePeriod = TimeSpan.Zero,
            ClaimTimeout = Waiting.Hour,
            Logger = Log,
        };
        configure?.Invoke(options);
        _instances.Add(new(stop => (queue ?? Work).ConsumeAsync(handler ?? NoteAsync, options, stop)));
        return _instances[^1];
    }

    protected ValueTask NoteAsync(QueueMessage<string> message, CancellationToken token)
    {
        Seen.Enqueue(message.Value);
        return default;
    }

    /// <summary>Completes a message in a transaction that counts its value.</summary>
    protected Task<JsonTransactionResult> CountAsync(QueueMessage<string> message) => Counts.TransactAsync(tx =>
    {
        tx.Increment($"counts/{message.Value}");
        tx.Complete(message);
        return Task.FromResult(tx.Commit());
    });

    protected async Task<string> CountsAsync() =>
        string.Join(' ', (await Counts.GetPageAsync()).Items.Select(item => $"{item.Id}={item.Value}"));

    protected Task<JsonTransactionResult> WriteAsync(Action<JsonTransaction> write) => Data.TransactAsync(tx =>
    {
        write(tx);
        return Task.FromResult(tx.Commit());
    });

    protected async Task EnqueueAsync(IEnumerable<string> values, TimeSpan delay = default)
    {
        foreach (string[] some in values.Chunk(400))
        {
            await WriteAsync(tx => Array.ForEach(some, value => tx.Enqueue(Work, value, delay: delay)));
        }
    }

    /// <summary>Lists the kinds and ids of the keys, without those of owners.</summary>
    protected async Task<string> KeysAsync() => string.Join(' ', await Data.EnumerateAsync("_queues/")
        .Select(item => QueueKeys.Parse(item.Key.Span)!.Value)
        .Where(key => key.Kind != QueueKeyKind.Owner).Select(key => $"{key.Kind}:{key.Id}").ToArrayAsync());

    protected Task DrainedAsync() => ForAsync(KeysAsync, keys => keys == "");

    protected Task SeenAsync(string what) => UntilAsync(() => Seen.Contains(what), () => string.Join(", ", Seen), what);

    /// <summary>Ends the leases of all instances, as their deaths would.</summary>
    protected async Task ExpireOwnersAsync()
    {
        foreach (KeyValueItem owner in await Data.EnumerateAsync("_queues/work/v1/owner/").ToArrayAsync())
        {
            await Data.RevokeLeaseAsync(owner.LeaseId);
        }
    }

    protected sealed class Instance
    {
        private readonly TaskCompletionSource _stop = new();

        public Instance(Func<CancellationToken, Task> run) => Run = RunAsync(run);

        public Task Run { get; }

        public async Task StopAsync()
        {
            _stop.TrySetResult();
            await (Run.IsFaulted ? Task.CompletedTask : Run.WaitAsync(Patience));
        }

        private async Task RunAsync(Func<CancellationToken, Task> run)
        {
            using CancellationTokenSource stop = new();
            Task running = run(stop.Token);
            await Task.WhenAny(running, _stop.Task);
            await stop.CancelAsync();
            await running;
        }
    }
}
