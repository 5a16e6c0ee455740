using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>Clients whose put completes only when every watcher has received it, so no backlog can build up.</summary>
internal sealed class WatchedClients(IClients writers, int clients, int watchers) : IClients
{
    /// <summary>Each stream has its own connection.</summary>
    private const int WatchersPerStream = 100;
    private const int IdleWatchers = 10_000;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly Countdown[] _deliveries = new Countdown[clients];
    private readonly Countdown _started = new(watchers);
    private readonly CancellationTokenSource _stop = new();
    private Task[] _streams = [];
    private Task _anyEnded = Task.CompletedTask;
    private int _idleKeys;

    /// <summary>Gets whether each watcher has a key that nobody writes. Puts then wait for no delivery.</summary>
    public bool AreIdle { get; init; }

    /// <summary>Adds the watchers that a load has, if any, to its clients.</summary>
    public static Task<IClients> AddAsync(
        IClients writers, Workload load, int watchers, Func<int, WatchedClients, CancellationToken, Task> watch) =>
        load.Operation switch
        {
            StoreCall.Watch => new WatchedClients(writers, load.Clients.Clients, watchers).StartAsync(watch),
            StoreCall.IdleWatch => new WatchedClients(writers, 0, IdleWatchers) { AreIdle = true }.StartAsync(watch),
            _ => Task.FromResult(writers),
        };

    public KeyRange NextRange() =>
        AreIdle ? KeyRange.Key($"idle{Interlocked.Increment(ref _idleKeys):d8}") : LoadKeys.Written;

    /// <summary>Starts the watchers and waits until the server has confirmed each.</summary>
    /// <param name="watch">Runs a number of watchers on one stream until canceled, and reports to this object.</param>
    public async Task<IClients> StartAsync(Func<int, WatchedClients, CancellationToken, Task> watch)
    {
        _streams =
            [.. Enumerable.Range(0, watchers).Chunk(WatchersPerStream).Select(c => watch(c.Length, this, _stop.Token))];
        _anyEnded = Task.WhenAny(_streams);
        await WaitAsync(_started);
        return this;
    }

    public void OnStarted() => _started.Signal();

    public void OnDelivered(ReadOnlySpan<byte> value) => _deliveries[BitConverter.ToInt32(value)].Signal();

    public Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        !AreIdle ? DeliverAsync(client, key, value)
        : _anyEnded.IsCompleted ? throw new InvalidOperationException("An idle watch ended early.")
        : writers.PutAsync(client, key, value);

    private async Task<bool> DeliverAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        byte[] marked = value.ToArray();
        BitConverter.TryWriteBytes(marked, client);
        _deliveries[client] = new Countdown(watchers);
        if (!await writers.PutAsync(client, key, marked))
        {
            throw new InvalidOperationException("A watched put failed, so its deliveries cannot be counted.");
        }

        await WaitAsync(_deliveries[client]);
        return true;
    }

    public Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key) => writers.GetAsync(client, key);

    public void Dispose()
    {
        _stop.Cancel();
        Task.WaitAny(Task.WhenAll(_streams));
        _stop.Dispose();
        writers.Dispose();
    }

    private async Task WaitAsync(Countdown countdown)
    {
        Task first = await Task.WhenAny([countdown.Task, .. _streams]).WaitAsync(Patience);
        if (first != countdown.Task)
        {
            throw new InvalidOperationException($"A watch ended early. {first.Exception?.Message}", first.Exception);
        }
    }

    private sealed class Countdown(int count) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public void Signal()
        {
            if (Interlocked.Decrement(ref count) == 0)
            {
                SetResult();
            }
        }
    }
}
