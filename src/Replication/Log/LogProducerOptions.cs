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

    /// <summary>Gets or sets the clock; null for the system's.</summary>
    public TimeProvider? TimeProvider { get; set; }
}
