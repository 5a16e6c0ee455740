namespace Replication.Log;

/// <summary>The settings of a <see cref="LogProducer"/>, which reads them once.</summary>
public sealed class LogProducerOptions
{
    /// <summary>Gets or sets the size of the unacknowledged records above which
    /// <see cref="LogProducer.EnqueueAsync(LogMessage, CancellationToken)"/> waits. The default is 16 MiB.</summary>
    public long MaxBufferedBytes { get; set; } = 16 << 20;

    /// <summary>Gets or sets how long a batch waits and is retried while nothing commits: up to 1 day, and 2 minutes by
    /// default.</summary>
    public TimeSpan DeliveryTimeout { get; set; } = TimeSpan.FromMinutes(2);

    /// <summary>Gets or sets whether the first enqueued record that fails stops the producer for good, so that the log
    /// has no gap. By default the producer continues once a call has thrown the failure.</summary>
    public bool StopOnFailure { get; set; }

    /// <summary>Gets or sets a callback that gets a copy of each enqueued record that fails, in order, with its error.
    /// The record may be in the log only if that is an Indeterminate <see cref="WriteFailedException"/>.</summary>
    /// <remarks>Sending waits for the callback, which must not call the producer. Partitions call it concurrently.
    /// </remarks>
    public Action<LogMessage, Exception>? OnRecordFailed { get; set; }

    /// <summary>Gets or sets the clock; null for the system's.</summary>
    public TimeProvider? TimeProvider { get; set; }
}
