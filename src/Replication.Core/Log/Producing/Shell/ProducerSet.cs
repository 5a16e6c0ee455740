using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;

namespace Replication.Log.Producing.Shell;

/// <summary>A log handle that belongs to a node or client.</summary>
internal interface IOwnedLog
{
    ProducerSet? Producers { get; }
}

/// <summary>The producers of a node or client that have records to send, so that a stop can wait for them. It does
/// not keep idle ones alive. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and producers may outlive it.")]
internal sealed class ProducerSet(ILogger logger)
{
    private readonly Lock _lock = new();
    private readonly HashSet<LogProducer> _busy = [];
    private readonly CancellationTokenSource _aborted = new();
    private volatile bool _isStopping;

    public ILogger Logger => logger;

    /// <summary>Gets how long a stop waits for a producer that makes no progress.</summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(10);

    public bool IsStopping => _isStopping;

    /// <summary>Gets a token that fires when the remaining records must fail.</summary>
    public CancellationToken Aborted => _aborted.Token;

    /// <summary>Adds a producer that was idle. Returns false during a stop.</summary>
    public bool TryAdd(LogProducer producer)
    {
        lock (_lock)
        {
            return !_isStopping && _busy.Add(producer);
        }
    }

    public void Remove(LogProducer producer)
    {
        lock (_lock)
        {
            _busy.Remove(producer);
        }
    }

    /// <summary>Waits for the records accepted so far, as long as their producers make progress.</summary>
    public Task FlushAsync() => Task.WhenAll(Busy().Select(WaitAsync));

    /// <summary>Refuses new records, flushes, and fails the records that remain.</summary>
    public async Task StopAsync()
    {
        _isStopping = true;
        await FlushAsync().ConfigureAwait(false);
        await _aborted.CancelAsync().ConfigureAwait(false);

        // The failures must be reported before the process ends.
        await FlushAsync().ConfigureAwait(false);
    }

    /// <summary>Refuses new records and fails the others, without waiting.</summary>
    public void Abort()
    {
        _isStopping = true;
        _ = _aborted.CancelAsync();
    }

    private LogProducer[] Busy()
    {
        lock (_lock)
        {
            return [.. _busy];
        }
    }

    private async Task WaitAsync(LogProducer producer)
    {
        for (Task drained = producer.Drained(); !drained.IsCompleted;)
        {
            long before = producer.CompletedBytes;
            await drained.WaitAsync(StallTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!drained.IsCompleted && producer.CompletedBytes == before)
            {
                logger.ProducerStalled(producer.LogName, StallTimeout.TotalSeconds);
                return;
            }
        }
    }
}
