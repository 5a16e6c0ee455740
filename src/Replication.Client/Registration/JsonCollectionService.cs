using Microsoft.Extensions.Logging;
using Replication.Partitioning;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Resolves a collection at the start, so that a wrong name fails early, and hosts its relay.</summary>
/// <remarks>Collections with the same store and log share an outbox, and so its lock.</remarks>
internal sealed class JsonCollectionService<T>(
    IServiceProvider services, JsonCollection<T> collection, IWorkTurns turns, ILogger logger)
    : HostedWork(services)
{
    protected override Task WorkAsync(CancellationToken stop) => collection.EventLog is { } log
        ? turns.RunAsync(collection.Keys.StoreName, turn => RelayAsync(log, turn), stop)
        : Task.CompletedTask;

    private async Task RelayAsync(PartitionedLog log, CancellationToken stoppingToken)
    {
        using OutboxRelays relays = new(log, logger);
        await relays.RunInTurnsAsync(collection.Keys, stoppingToken).ConfigureAwait(false);
    }
}
