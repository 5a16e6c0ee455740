using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Replication.Patterns.Collections;

/// <summary>The relays from a store to each partition of a log, which share one lock.</summary>
/// <remarks>A write chooses the log's partition, so each pair of partitions has its own queue, and an unavailable
/// partition holds back no events for the others.</remarks>
internal sealed partial class OutboxRelays(PartitionedLog log, ILogger? logger) : IDisposable
{
    private static readonly TimeSpan StoppingPause = TimeSpan.FromSeconds(10);

    private readonly OutboxRelay[] _relays = [.. log.Partitions.Select(each => new OutboxRelay(each, logger))];

    public void Dispose() => Array.ForEach(_relays, relay => relay.Dispose());

    /// <summary>Relays until canceled, without the lock.</summary>
    public Task RunAsync(PartitionedStore store, CancellationToken stop) =>
        Task.WhenAll(_relays.Select(relay => relay.RunAsync(store, stop)));

    /// <summary>Relays whenever this instance has the outbox's lock. Returns when it is stopped.</summary>
    public async Task RunInTurnsAsync(CollectionKeys keys, CancellationToken stop)
    {
        RelayLock? turns = null;
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await _relays[0].RepeatAsync(keys.StoreName, TakeTurnAsync, stop).ConfigureAwait(false);
            }
            catch (Exception error) when (error is ObjectDisposedException or OperationCanceledException)
            {
                // The store or the node is stopping. Only the caller ends the loop.
                await Task.Delay(StoppingPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        async Task TakeTurnAsync()
        {
            // A partitioned store may be created after the service starts.
            PartitionedStore store = await keys.OpenAsync(stop).ConfigureAwait(false);
            turns ??= new(store.PartitionFor(RelayLock.NameOf(log.Name)), log.Name);
            LockHandle held = await turns.AcquireAsync(stop).ConfigureAwait(false);
            await using var release = held.ConfigureAwait(false);
            await RunUnderAsync(held, store, stop).ConfigureAwait(false);
        }
    }

    [LoggerMessage(3793, LogLevel.Information,
        "This instance relays the outbox from store '{Store}' to log '{Log}', with a lease of {Seconds} s.")]
    private static partial void Started(ILogger logger, string store, string log, double seconds);

    private async Task RunUnderAsync(LockHandle held, PartitionedStore store, CancellationToken stop)
    {
        Array.ForEach(_relays, relay => relay.Lock = held);
        using var turn = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stop);
        turn.CancelAfter(RelayLock.MaxTurnOf(held));
        Started(logger ?? NullLogger.Instance, store.Name, log.Name, held.Lease.Ttl.TotalSeconds);
        try
        {
            await RunAsync(store, turn.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (turn.IsCancellationRequested)
        {
            // A pause of a few seconds costs the lock, and harms nothing.
        }
    }
}
