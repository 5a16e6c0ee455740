using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Partitioning;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Resolves a collection at the start, so that a wrong name fails early, and hosts its relay.</summary>
/// <remarks>Collections with the same store and log share an outbox, and so its lock.</remarks>
internal sealed class JsonCollectionService<T>(JsonCollection<T> collection, IWorkTurns turns, ILogger logger)
    : BackgroundService
{
    protected override Task ExecuteAsync(CancellationToken stoppingToken) => collection.Outbox is { } log
        ? turns.RunAsync(collection.Keys.StoreName, turn => RelayAsync(log, turn), stoppingToken)
        : Task.CompletedTask;

    private async Task RelayAsync(IReplicatedLog log, CancellationToken stoppingToken)
    {
        // A partitioned store may be created after the service starts.
        PartitionedStore? store = null;
        using OutboxRelay relay = new(log, logger);
        await relay.RepeatAsync(collection.Keys.StoreName, OpenAsync, stoppingToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (store is not null)
        {
            await relay.RunInTurnsAsync(store, stoppingToken).ConfigureAwait(false);
        }

        async Task OpenAsync() => store = await collection.Keys.OpenAsync(stoppingToken).ConfigureAwait(false);
    }
}
