using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Stores the upgrades of a collection in the items of all its partitions.</summary>
/// <remarks>Each list of upgrades has its own lock and checkpoints, so an instance of the previous deploy does not keep
/// the next from running its pass.</remarks>
internal sealed partial class UpgradePass
{
    private readonly CollectionView _view;
    private readonly ItemUpgrades _upgrades;
    private readonly ILogger _logger;
    private readonly string _name;

    public UpgradePass(CollectionView view, ItemUpgrades upgrades, ILogger? logger = null)
    {
        // A handle's expiry would replace those of the items, and its unique indexes wait for this pass.
        _view = new(view.Keys, view.Options) { Durability = view.Durability, Time = view.Time };
        (_upgrades, _logger) = (upgrades, logger ?? NullLogger.Instance);
        string hash = ItemUpgrades.HashOf(upgrades.All.SelectMany(each => (string[])[each.Name, .. each.Removes, ""]));
        _name = $"upgrades/{Uri.EscapeDataString(view.Keys.Prefix)}/{hash}";
    }

    public Task<UpgradeProgress> RunOnceAsync(CancellationToken token) =>
        SumAsync((pass, stop) => pass.RunOnceAsync(stop), token);

    public Task<UpgradeProgress> ReadProgressAsync(CancellationToken token) =>
        SumAsync(async (pass, stop) => (await pass.LoadAsync(stop).ConfigureAwait(false)).ToProgress(), token);

    /// <summary>Runs whenever this instance has the lock. Returns when it is stopped, and throws nothing.</summary>
    public Task RunAsync(CancellationToken stop) => RepeatAsync(_view.Keys.StoreName, TakeTurnAsync, stop);

    [LoggerMessage(3840, LogLevel.Information,
        "This instance upgrades the stored items of collection '{Prefix}' in store '{Store}'.")]
    private static partial void Started(ILogger logger, string prefix, string store);

    [LoggerMessage(3843, LogLevel.Warning,
        "The stored items of collection '{Prefix}' in store '{Store}' cannot be upgraded now. Reads still upgrade "
        + "them, and the pass keeps trying: {Reason}")]
    private static partial void Interrupted(ILogger logger, string prefix, string store, string reason);

    private async Task<UpgradeProgress> SumAsync(
        Func<PartitionPass, CancellationToken, ValueTask<UpgradeProgress>> call, CancellationToken token)
    {
        PartitionedStore store = await _view.OpenDirectlyAsync(token).ConfigureAwait(false);
        try
        {
            return UpgradeProgress.Sum(await PartitionCalls.EachAsync(
                [.. PassesOf(store).Select(each => each.Pass)], call, token).ConfigureAwait(false));
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
        {
            throw _view.NotMergeable();
        }
    }

    private IEnumerable<(string Partition, PartitionPass Pass)> PassesOf(PartitionedStore store)
    {
        int[] partitions = store.PartitionsOf(_view.Keys.After([]));
        double rate = (double)_view.Options.UpgradesPerSecond / partitions.Length;
        foreach (IKeyValueStore partition in partitions.Select(at => store.Partitions[at]))
        {
            byte[] key = ValueFormats.Encode($"{LibraryKeys.Seeded}/{_name}/{{{OutboxRows.TagOf(partition.Name)}}}");
            yield return (partition.Name, new(_view, _upgrades, _view.Apply(partition), key, rate, _logger));
        }
    }

    private async Task TakeTurnAsync(CancellationToken stop)
    {
        // A partitioned store may be created after the service starts.
        PartitionedStore store = await _view.Keys.OpenAsync(stop).ConfigureAwait(false);
        string name = $"job:{_name}";
        LockHandle held = await store.PartitionFor(name).AcquireLockAsync(name, null, stop).ConfigureAwait(false);
        await using var release = held.ConfigureAwait(false);
        using var turn = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stop);
        Started(_logger, _view.Keys.Prefix, store.Name);
        await Task.WhenAll(PassesOf(store).Select(each => RepeatAsync(each.Partition, each.Pass.RunAsync, turn.Token)))
            .ConfigureAwait(false);
    }

    private async Task RepeatAsync(string store, Func<CancellationToken, Task> work, CancellationToken stop)
    {
        string? logged = null;
        for (Backoff pause = new(100, 10_000); !stop.IsCancellationRequested;)
        {
            try
            {
                await work(stop).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                string reason = error is KeyValueStoreException { Error: StoreError.NotMergeable }
                    ? _view.NotMergeable().Message
                    : error.Message;
                if (!stop.IsCancellationRequested && reason != logged)
                {
                    Interrupted(_logger, _view.Keys.Prefix, store, logged = reason);
                }
            }

            await pause.DelayAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
