using Harness.Regions;
using Harness.Workloads;
using Replication;
using Replication.Hosting;
using Replication.Testing.Checkers;

namespace Harness.Moves;

/// <summary>Registers and whole-store watches on a partitioned store, while an operator moves its replicas.</summary>
internal sealed class MoveWorkload : IWorkload, IAsyncDisposable
{
    public const string Store = "orders";

    private const int CatchUpMilliseconds = 45_000;
    private static readonly StoreLayout Layout = new() { Replicas = 3, Partitions = 4 };
    private readonly Region _region;
    private readonly SemaphoreSlim _turn;
    private readonly ReplicationClient _pinned;
    private readonly PartitionedRegisters _store = new(Store);
    private readonly RegisterWorkload _registers;
    private readonly CancellationTokenSource _stopMoves = new();
    private readonly CancellationTokenSource _stopWatches = new();
    private StoreWatcher[] _watchers = [];
    private Task[] _watching = [];
    private MoveOperator? _operator;
    private Task _moving = Task.CompletedTask;

    public MoveWorkload(Region region, SemaphoreSlim turn)
    {
        (_region, _turn) = (region, turn);
        _registers = new RegisterWorkload(_store);
        _pinned = new ClientTargets([1], region.Driver).Connect(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(2));
    }

    public string Model => "moves";

    // The last reads stop the operator.
    public bool CanResume => false;

    public async Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await Retry.RunAsync("create the store", async token =>
        {
            await _region.Client.CreateStoreAsync(Store, GroupKind.KeyValueStore, Layout, token);
            PartitionedStore direct = await _region.Client.OpenPartitionedStoreAsync(Store, token);
            PartitionedStore forwarded = await _pinned.OpenPartitionedStoreAsync(Store, token);
            PartitionedPosition start = await direct.GetPositionAsync(cancellationToken: token);
            _watchers =
            [
                new(0, direct, client.Recorder, maxBatches: int.MaxValue),
                new(1, direct, client.Recorder, maxBatches: 50),
                new(2, forwarded, client.Recorder, maxBatches: int.MaxValue),
            ];
            _watching = [.. _watchers.Select(watcher => watcher.RunAsync(start, _stopWatches.Token))];
        }, cancellationToken);
        _operator = new MoveOperator(_region, _turn, client.Recorder, new(client.Random.Next()));
        _moving = _operator.RunAsync(_stopMoves.Token);
    }

    public Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        ThrowIfEnded([.. _watching, _moving]);
        return _registers.StepAsync(client, cancellationToken);
    }

    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await _stopMoves.CancelAsync();
        await _moving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await client.ReadAsync("settle", default, async () =>
        {
            await _operator!.SettleAsync(cancellationToken);
            await AwaitWatchersAsync(await _store.OpenAsync(client, cancellationToken), cancellationToken);
            return default;
        });
        await _registers.ReadAllAsync(client, cancellationToken);
    }

    public Verdict Coverage(History history) => MoveCheck.Coverage(history);

    public async ValueTask DisposeAsync()
    {
        await _stopMoves.CancelAsync();
        await _stopWatches.CancelAsync();
        await Task.WhenAll(_watching.Append(_moving)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _pinned.Dispose();
        _stopMoves.Dispose();
        _stopWatches.Dispose();
    }

    private static void ThrowIfEnded(Task[] tasks)
    {
        if (Array.Find(tasks, task => task.IsCompleted) is { } ended)
        {
            throw new InvalidDataException($"A watcher or the operator failed: {ended.Exception?.InnerException}");
        }
    }

    // If a watcher does not catch up, the checker names a write that it lacks.
    private async Task AwaitWatchersAsync(PartitionedStore store, CancellationToken token)
    {
        List<KeyValueItem> items =
            await store.EnumerateAsync(new RangeQuery(KeyRange.All), default, token).ToListAsync(token);
        long deadline = Environment.TickCount64 + CatchUpMilliseconds;
        while (!_watchers.All(watcher => items.TrueForAll(watcher.HasSeen)) && Environment.TickCount64 < deadline)
        {
            ThrowIfEnded(_watching);
            await Task.Delay(100, token);
        }

        Array.ForEach(_watchers, watcher => watcher.NoteEnd());
    }
}
