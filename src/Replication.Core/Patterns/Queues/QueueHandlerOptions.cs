using Microsoft.Extensions.Logging;
using Replication.Patterns.Queues;

namespace Replication;

/// <summary>How one instance handles the messages of a <see cref="JsonQueue{T}"/>. A run copies them.</summary>
public sealed class QueueHandlerOptions
{
    /// <summary>Gets or sets how many messages it handles at once: 1 to 1,024, and 16 by default.</summary>
    public int MaxConcurrency { get; set; } = 16;

    /// <summary>Gets or sets how often a message is retried before it is dead: 0 to 9,999, and 20 by default.</summary>
    public int MaxRetries { get; set; } = 20;

    /// <summary>Gets or sets the longest delay before the first retry, which then doubles. The default is 1 s.
    /// </summary>
    public TimeSpan RetryDelay { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets or sets the longest delay before any retry: up to 30 days, and 1 hour by default.</summary>
    public TimeSpan MaxRetryDelay { get; set; } = TimeSpan.FromHours(1);

    /// <summary>Gets or sets after how long a handler's token fires and its attempt fails: up to 30 days, and 5
    /// minutes by default.</summary>
    public TimeSpan HandlerTimeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>Gets or sets how long after this instance dies its messages are retried: 1 s to 1 day, and 15 s by
    /// default. It does not limit the handler's time.</summary>
    public TimeSpan ClaimTimeout { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>Gets or sets how long a running handler may continue after a stop, before its token fires: 0 to 1 day,
    /// and 5 s by default.</summary>
    public TimeSpan ShutdownGracePeriod { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets or sets where to report retries, dead messages and outages; null for nowhere.</summary>
    public ILogger? Logger { get; set; }

    internal QueueHandlerOptions ValidatedCopy()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxConcurrency, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(MaxConcurrency, 1024);
        ArgumentOutOfRangeException.ThrowIfNegative(MaxRetries);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(MaxRetries, StoredMessage.MaxFailures);
        ArgumentOutOfRangeException.ThrowIfLessThan(RetryDelay, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxRetryDelay, RetryDelay);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(MaxRetryDelay, TimeSpan.FromDays(30));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(HandlerTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(HandlerTimeout, TimeSpan.FromDays(30));
        ArgumentOutOfRangeException.ThrowIfLessThan(ClaimTimeout, TimeSpan.FromSeconds(1));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(ClaimTimeout, TimeSpan.FromDays(1));
        ArgumentOutOfRangeException.ThrowIfLessThan(ShutdownGracePeriod, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(ShutdownGracePeriod, TimeSpan.FromDays(1));
        return (QueueHandlerOptions)MemberwiseClone();
    }
}
