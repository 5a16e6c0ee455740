using Microsoft.Extensions.Logging;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Resolves a collection at the start, so that a wrong name fails early, and hosts its relay and the pass
/// of its upgrades.</summary>
/// <remarks>Collections with the same store and log share an outbox, and so its lock.</remarks>
internal sealed class JsonCollectionService<T>(
    IServiceProvider services, JsonCollection<T> collection, IWorkTurns turns, ILoggerFactory loggers)
    : HostedWork(services)
{
    protected override Task WorkAsync(CancellationToken stop) => Task.WhenAll(
        collection.EventLog is { } log
            ? turns.RunAsync(collection.Keys.StoreName, turn => RelayAsync(log, turn), stop)
            : Task.CompletedTask,
        collection.Codec.Upgrades is not null
            ? turns.RunAsync(collection.Keys.StoreName, UpgradeAsync, stop)
            : Task.CompletedTask);

    private Task UpgradeAsync(CancellationToken stop) =>
        collection.RunUpgradesAsync(loggers.CreateLogger("Replication.Migrations"), stop);

    private async Task RelayAsync(PartitionedLog log, CancellationToken stoppingToken)
    {
        using OutboxRelays relays = new(log, loggers.CreateLogger("Replication.Outbox"));
        await relays.RunInTurnsAsync(collection.Keys, stoppingToken).ConfigureAwait(false);
    }
}
