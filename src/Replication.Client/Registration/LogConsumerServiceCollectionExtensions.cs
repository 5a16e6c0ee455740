using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Log;
using Replication.Log.Machine;
using Replication.Stores;

namespace Replication;

/// <summary>Hosts log consumers, in a service that embeds a node or in one that is only a client.</summary>
public static class LogConsumerServiceCollectionExtensions
{
    /// <summary>Runs an instance of a named consumer while the host runs. After a failure it logs the error and
    /// restarts from the committed position.</summary>
    /// <typeparam name="THandler">The handler, which is resolved in a new scope for each attempt.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="log">A log that was added with <c>AddReplicatedLog</c>; null for the only one.</param>
    /// <param name="name">The name under which the position is stored; null for that of the handler's class.</param>
    /// <param name="configure">Changes the consumer's settings.</param>
    /// <param name="deadLetterLog">Another added log, which takes records after their last retry.</param>
    /// <returns>The services.</returns>
    public static IServiceCollection AddLogConsumer<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        this IServiceCollection services, string? log = null, string? name = null,
        Action<LogConsumerOptions>? configure = null, string? deadLetterLog = null)
        where THandler : class, ILogHandler
    {
        ArgumentNullException.ThrowIfNull(services);
        name ??= typeof(THandler).Name;
        services.TryAddScoped<THandler>();
        services.TryAddSingleton(_ => new HostedNames());
        return services.AddSingleton<IHostedService>(provider =>
        {
            IReplicatedLog source = Find(provider, log);
            LogConsumerOptions options = Register(provider, source.Name, name, configure, deadLetterLog);
            return new LogConsumerService<THandler>(
                provider, source.Name, name, options, WorkTurns.Of<IReplicatedLog>(provider, source.Name),
                source.CreateConsumer(name, options).RunAsync);
        });
    }

    /// <summary>Runs an instance of a named consumer of a partitioned log, as <see cref="AddLogConsumer"/> does.
    /// Instances share the partitions, and handlers for different partitions run concurrently.</summary>
    /// <typeparam name="THandler">The handler, which is resolved in a new scope for each attempt.</typeparam>
    /// <param name="services">The services, which must have a node or a client.</param>
    /// <param name="log">A log that was created with partitions. Do not add it with <c>AddReplicatedLog</c>.</param>
    /// <param name="name">The name under which the positions are stored; null for that of the handler's class.</param>
    /// <param name="configure">Changes the consumer's settings.</param>
    /// <param name="deadLetterLog">An added log, which takes records after their last retry.</param>
    /// <returns>The services.</returns>
    public static IServiceCollection AddPartitionedLogConsumer<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        this IServiceCollection services, string log, string? name = null,
        Action<LogConsumerOptions>? configure = null, string? deadLetterLog = null)
        where THandler : class, ILogHandler
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(log);
        name = LogControl.CheckName(name ?? typeof(THandler).Name);
        services.TryAddScoped<THandler>();
        services.TryAddSingleton(_ => new HostedNames());
        return services.AddSingleton<IHostedService>(provider =>
        {
            PartitionedLogOpener open = provider.GetServices<PartitionedLogOpener>().ToArray() is [var only]
                ? only
                : throw new InvalidOperationException(
                    $"AddPartitionedLogConsumer cannot tell which cluster has log '{log}'. Register either a node or a "
                    + "client, or call PartitionedLog.CreateConsumer yourself.");
            LogConsumerOptions options = Register(provider, log, name, configure, deadLetterLog).ValidatedCopy();
            IWorkTurns turns = WorkTurns.OfPartitions(provider);
            return new LogConsumerService<THandler>(provider, log, name, options, turns, async (handler, stop) =>
                await (await open(log, stop).ConfigureAwait(false)).CreateConsumer(name, options)
                    .RunAsync((_, record, token) => handler(record, token), stop).ConfigureAwait(false));
        });
    }

    private static LogConsumerOptions Register(
        IServiceProvider provider, string log, string name, Action<LogConsumerOptions>? configure,
        string? deadLetterLog)
    {
        if (!provider.GetRequiredService<HostedNames>().Add((log, name)))
        {
            // The two handlers would share one position, and each would miss the other's records.
            throw new InvalidOperationException(
                $"Consumer '{name}' of log '{log}' was added twice. Give each handler its own name.");
        }

        LogConsumerOptions options = new()
        {
            DeadLetterLog = deadLetterLog is null ? null : Find(provider, deadLetterLog),
            Logger = provider.GetService<ILogger<LogConsumer>>(),
        };
        configure?.Invoke(options);
        return options;
    }

    private static IReplicatedLog Find(IServiceProvider provider, string? name) =>
        (name is null ? provider.GetService<IReplicatedLog>() : provider.GetKeyedService<IReplicatedLog>(name))
        ?? throw new InvalidOperationException(
            $"AddLogConsumer needs a log that is not registered. Call AddReplicatedLog(\"{name ?? "NAME"}\") on the "
            + "builder of the node or client.");

    private sealed class HostedNames : HashSet<(string Log, string Consumer)>;
}
