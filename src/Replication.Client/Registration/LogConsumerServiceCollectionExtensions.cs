using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Log;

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
            if (!provider.GetRequiredService<HostedNames>().Add((source.Name, name)))
            {
                // The two handlers would share one position, and each would miss the other's records.
                throw new InvalidOperationException(
                    $"Consumer '{name}' of log '{source.Name}' was added twice. Give each handler its own name.");
            }

            LogConsumerOptions options = new()
            {
                DeadLetterLog = deadLetterLog is null ? null : Find(provider, deadLetterLog),
                Logger = provider.GetService<ILogger<LogConsumer>>(),
                TimeProvider = provider.GetService<TimeProvider>(),
            };
            configure?.Invoke(options);
            return new LogConsumerService<THandler>(provider, source, name, options);
        });
    }

    private static IReplicatedLog Find(IServiceProvider provider, string? name) =>
        (name is null ? provider.GetService<IReplicatedLog>() : provider.GetKeyedService<IReplicatedLog>(name))
        ?? throw new InvalidOperationException(
            $"AddLogConsumer needs a log that is not registered. Call AddReplicatedLog(\"{name ?? "NAME"}\") on the "
            + "builder of the node or client.");

    private sealed class HostedNames : HashSet<(string Log, string Consumer)>;
}
