namespace Replication;

/// <summary>The settings of a <see cref="LogProducer"/>, which reads them once.</summary>
public sealed class LogProducerOptions
{
    /// <summary>Gets or sets the size of the unacknowledged records above which
    /// <see cref="LogProducer.EnqueueAsync(LogMessage, CancellationToken)"/> waits. The default is 16 MiB.</summary>
    public long MaxBufferedBytes { get; set; } = 16 << 20;

    /// <summary>Gets or sets how long a batch waits and is retried while nothing commits: up to 1 day, and 2 minutes by
    /// default.</summary>
    public TimeSpan DeliveryTimeout { get; set; } = TimeSpan.FromMinutes(2);

    /// <summary>Gets or sets a callback that gets a copy of each enqueued record that fails, in order, with its error.
    /// With it, the producer continues after a failure. Without it, the producer stops, so that the log has no gap,
    /// unless the record was too large.</summary>
    /// <remarks><para>A record that the node refuses for its size or headers fails alone, and the next flush throws.
    /// If the log takes no records, all that are queued fail, and the next call throws instead of accepting one. A
    /// record may be in the log only if its error is an Indeterminate <see cref="WriteFailedException"/>.</para>
    /// <para>Sending waits for the callback, which must not call the producer. Partitions call it concurrently.</para>
    /// </remarks>
    public Action<LogMessage, Exception>? OnRecordFailed { get; set; }

    /// <summary>Gets or sets the clock; null for the system's.</summary>
    public TimeProvider? TimeProvider { get; set; }
}
