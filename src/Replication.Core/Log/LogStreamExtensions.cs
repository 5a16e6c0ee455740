namespace Replication;

/// <summary>Creates the producers and consumers of a log. Neither method contacts the cluster.</summary>
public static class LogStreamExtensions
{
    /// <summary>Creates a producer that writes at the log's durability level. Keep it for many appends.</summary>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    public static LogProducer CreateProducer(this IReplicatedLog log, LogProducerOptions? options = null) =>
        new(log, options ?? new());

    /// <summary>Creates a named consumer. The cluster stores it from its first run on.</summary>
    /// <exception cref="ArgumentException">The name is invalid, or an option is out of range.</exception>
    public static LogConsumer CreateConsumer(
        this IReplicatedLog log, string name, LogConsumerOptions? options = null) => new(log, name, options ?? new());
}
