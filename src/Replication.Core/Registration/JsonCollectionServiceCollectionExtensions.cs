using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Patterns.Collections;
using Replication.Stores;

namespace Replication;

/// <summary>Adds typed collections, in a service that embeds a node or in one that is only a client.</summary>
public static class JsonCollectionServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="JsonCollection{T}"/>, keyed by its prefix. The only one of a type needs no key.
    /// </summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="store">An added store, with or without partitions.</param>
    /// <param name="prefix">The start of the keys, such as <c>orders/</c>. It ends with '/' or ':', and no other data
    /// may start with it.</param>
    /// <param name="outbox">An added log for the events of writes, with or without partitions. One instance at a time
    /// relays them.</param>
    /// <param name="partitioned">Whether the store has partitions, and was not added with
    /// <c>AddPartitionedStore</c>.</param>
    /// <returns>The services.</returns>
    [RequiresUnreferencedCode(ValueFormats.UsesReflection), RequiresDynamicCode(ValueFormats.UsesReflection)]
    public static IServiceCollection AddJsonCollection<T>(
        this IServiceCollection services, string store, string prefix, string? outbox = null,
        bool partitioned = false) =>
        services.AddJsonCollection(store, prefix, ValueFormats.Json<T>(), outbox, partitioned);

    /// <summary>Adds a <see cref="JsonCollection{T}"/> with custom or source-generated metadata.</summary>
    /// <inheritdoc cref="AddJsonCollection{T}(IServiceCollection, string, string, string, bool)"/>
    public static IServiceCollection AddJsonCollection<T>(
        this IServiceCollection services, string store, string prefix, JsonTypeInfo<T> typeInfo,
        string? outbox = null, bool partitioned = false) =>
        Add(services, store, prefix, new ItemCodec<T>(typeInfo), outbox, partitioned);

    /// <summary>Adds a <see cref="JsonCollection{T}"/> with options.</summary>
    /// <inheritdoc cref="AddJsonCollection{T}(IServiceCollection, string, string, string, bool)"/>
    public static IServiceCollection AddJsonCollection<T>(
        this IServiceCollection services, string store, string prefix, JsonCollectionOptions options,
        string? outbox = null, bool partitioned = false) =>
        Add(services, store, prefix, ItemCodec<T>.Of(options), outbox, partitioned);

    private static IServiceCollection Add<T>(
        IServiceCollection services, string store, string prefix, ItemCodec<T> codec, string? outbox, bool partitioned)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(store);
        CollectionKeys.CheckPrefix(prefix);
        if (!codec.Options.AllowPrefixOverlap)
        {
            CollectionKeys.RequireSeparator(prefix, nameof(JsonCollectionOptions));
        }

        PrefixReservation.Add(services, store, prefix, typeof(T), codec.Options.AllowPrefixOverlap);
        if (partitioned)
        {
            services.AddSingleton(new UndeclaredPartitions(store));
        }

        string user = $"Collection '{prefix}'";
        HelperSource<PartitionedStore> StoreOf(IServiceProvider provider) =>
            HelperSources.Store(services, provider, store, user);

        AddedCollection<T> added = new(prefix, codec, StoreOf);
        AddedUpgrades upgrades = new();
        services.AddSingleton(added).AddSingleton(upgrades).AddNamed(prefix, provider =>
            new JsonCollection<T>(ViewOf(provider, KeysOf(StoreOf(provider), prefix), codec.Options), codec)
            {
                EventLog = outbox is null ? null : HelperSources.Log(services, provider, outbox, user).Registered,
            }.WithUpgrades(upgrades.All).WithIndexes([.. added.Indexes]));
        StartCheckService.Add(services, provider => HelperChecks.Unpartitioned(provider, store, prefix, user));
        if (codec.Options.ExpiresAfter is not null)
        {
            StartCheckService.Add(
                services, provider => HelperChecks.Unmerged(StoreOf(provider), $"The expiry of '{prefix}'", prefix));
        }

        if (outbox is not null)
        {
            StartCheckService.Add(
                services, provider => HelperChecks.OutboxLog(HelperSources.Log(services, provider, outbox, user)));
            StartCheckService.Add(services, provider => HelperChecks.Writer(
                provider, StoreOf(provider), $"The outbox of store '{store}'",
                [
                    .. SingletonJobService.PrefixesOf($"outbox:{outbox}", JobKind.Singleton),
                    OutboxRows.PrefixOf(outbox),
                ]));
        }

        return services.AddSingleton<IHostedService>(provider => new JsonCollectionService<T>(
            provider, provider.GetRequiredKeyedService<JsonCollection<T>>(prefix), StoreOf(provider).Turns,
            provider.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance));
    }

    private static CollectionView ViewOf(
        IServiceProvider provider, CollectionKeys keys, JsonCollectionOptions options) =>
        new(keys, options) { Time = provider.GetService<TimeProvider>() ?? TimeProvider.System };

    private static CollectionKeys KeysOf(HelperSource<PartitionedStore> store, string prefix) =>
        new(store.Name, prefix, token => store.OpenAsync(token).AsTask())
        {
            KnownPartitions = store.Registered?.Partitions.Count,
        };
}
