using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Patterns.Queues;
using Replication.Stores;

namespace Replication;

/// <summary>Adds queues, in a service that embeds a node or in one that is only a client.</summary>
public static class JsonQueueServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="JsonQueue{T}"/>, keyed by its name. The only one of a type needs no key.</summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="store">An added store, with or without partitions.</param>
    /// <param name="name">The queue's name in that store, for all services: ASCII letters, digits, '-', '_' or '.'.
    /// </param>
    /// <returns>A builder, which can add the handler.</returns>
    [RequiresUnreferencedCode(ValueFormats.UsesReflection), RequiresDynamicCode(ValueFormats.UsesReflection)]
    public static JsonQueueBuilder<T> AddJsonQueue<T>(this IServiceCollection services, string store, string name) =>
        services.AddJsonQueue(store, name, ValueFormats.Json<T>());

    /// <summary>Adds a <see cref="JsonQueue{T}"/> with custom or source-generated metadata.</summary>
    /// <inheritdoc cref="AddJsonQueue{T}(IServiceCollection, string, string)"/>
    public static JsonQueueBuilder<T> AddJsonQueue<T>(
        this IServiceCollection services, string store, string name, JsonTypeInfo<T> typeInfo)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(store);
        ArgumentNullException.ThrowIfNull(typeInfo);
        QueueKeys keys = new(name);
        string user = $"Queue '{keys.Name}'";
        services.AddNamed(name, provider =>
        {
            HelperSource<PartitionedStore> source = StoreOf(provider);
            return new JsonQueue<T>(
                MessageQueue.Of(source.Name, name, token => source.OpenAsync(token).AsTask()), typeInfo);
        });
        StartCheckService.Add(services, provider => HelperChecks.Unpartitioned(provider, store, keys.Prefix, user));
        StartCheckService.Add(
            services, provider => HelperChecks.Writer(provider, StoreOf(provider), user, keys.Prefix));
        return new(services, name, StoreOf);

        HelperSource<PartitionedStore> StoreOf(IServiceProvider provider) =>
            HelperSources.Store(services, provider, store, user);
    }
}

/// <summary>Adds the handler of a queue.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
public sealed class JsonQueueBuilder<T>
{
    private readonly IServiceCollection _services;
    private readonly string _name;
    private readonly Func<IServiceProvider, HelperSource<PartitionedStore>> _storeOf;
    private bool _hasHandler;

    internal JsonQueueBuilder(
        IServiceCollection services, string name, Func<IServiceProvider, HelperSource<PartitionedStore>> storeOf) =>
        (_services, _name, _storeOf) = (services, name, storeOf);

    /// <summary>Handles the queue's messages while the host runs, together with all other instances. With an embedded
    /// node, it does so only in the primary region.</summary>
    /// <typeparam name="THandler">The handler, which is resolved in a new scope for each attempt.</typeparam>
    /// <param name="concurrency">How many messages this instance handles at once: 1 to 1,024.</param>
    /// <param name="configure">Changes the other settings.</param>
    /// <returns>The services.</returns>
    public IServiceCollection AddHandler<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        int concurrency = 16, Action<QueueHandlerOptions>? configure = null)
        where THandler : class, IQueueHandler<T>
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(concurrency, 1);
        if (_hasHandler)
        {
            throw new InvalidOperationException(
                $"Queue '{_name}' already has a handler, and each message goes to only one. Add a queue for each.");
        }

        _hasHandler = true;
        _services.TryAddScoped<THandler>();
        return _services.AddSingleton<IHostedService>(provider =>
        {
            QueueHandlerOptions options = new()
            {
                MaxConcurrency = concurrency,
                Logger = provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.Queues"),
            };
            configure?.Invoke(options);
            return new QueueHandlerService<T, THandler>(
                provider, provider.GetRequiredKeyedService<JsonQueue<T>>(_name), _storeOf(provider),
                options.ValidatedCopy());
        });
    }
}
