using System.Linq.Expressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Errors;
using Replication.Patterns.Collections;
using Replication.Stores;

namespace Replication;

/// <summary>Declares the indexes of a collection that <c>AddJsonCollection</c> has added.</summary>
public static class JsonIndexServiceCollectionExtensions
{
    /// <summary>Declares an index on the collection of <typeparamref name="T"/> that was added last. The service
    /// creates it in the background, in the primary cluster.</summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="services">The services.</param>
    /// <param name="name">1 to 64 ASCII letters, digits, dots, dashes and underscores.</param>
    /// <param name="first">A stored string, number, boolean or time, such as <c>order => order.Address.City</c>.
    /// </param>
    /// <param name="second">The member that orders items with the same first one, if any.</param>
    /// <param name="third">The member that orders items with the same first two, if any.</param>
    /// <param name="ignoreCase">Whether its strings are compared by Unicode simple case folding.</param>
    /// <returns>The services.</returns>
    /// <exception cref="ArgumentException">The index cannot work. The message says why.</exception>
    public static IServiceCollection HasIndex<T>(
        this IServiceCollection services, string name, Expression<Func<T, object?>> first,
        Expression<Func<T, object?>>? second = null, Expression<Func<T, object?>>? third = null,
        bool ignoreCase = false) =>
        Declare<T>(services, name, [first, second, third], isUnique: false, ignoreCase);

    /// <summary>Declares an index in which no two items have the same values, unless one of these is null. The
    /// collection's puts fail with a retryable error until the store enforces that.</summary>
    /// <inheritdoc cref="HasIndex"/>
    public static IServiceCollection HasUniqueIndex<T>(
        this IServiceCollection services, string name, Expression<Func<T, object?>> first,
        Expression<Func<T, object?>>? second = null, Expression<Func<T, object?>>? third = null,
        bool ignoreCase = false) =>
        Declare<T>(services, name, [first, second, third], isUnique: true, ignoreCase);

    private static IServiceCollection Declare<T>(
        IServiceCollection services, string name, LambdaExpression?[] members, bool isUnique, bool ignoreCase)
    {
        ArgumentNullException.ThrowIfNull(services);
        AddedCollection<T> collection = services.Select(service => service.ImplementationInstance)
            .OfType<AddedCollection<T>>().LastOrDefault() ?? throw new InvalidOperationException(
                $"Index '{name}' has no collection. Call AddJsonCollection<{typeof(T).Name}> first.");
        DeclaredIndex index =
            new(collection.Prefix, name, ItemReader.Of(collection.Codec), members, isUnique, ignoreCase);
        collection.Indexes.Add(index);

        string user = $"{(isUnique ? "Unique index" : "Index")} '{name}'";
        StartCheckService.Add(services, provider => CheckLayout(collection.StoreOf(provider), index));
        StartCheckService.Add(services, provider =>
            HelperChecks.Writer(provider, collection.StoreOf(provider), user, isUnique ? [collection.Prefix] : []));
        if (isUnique && collection.Indexes.Count(each => each.Definition.IsUnique) == 1)
        {
            StartCheckService.Add(services, provider => CheckUnique(provider, collection));
        }

        return collection.Indexes.Count > 1 ? services : services
            .AddKeyedSingleton(collection, (provider, _) => DeclarerOf(provider, collection))
            .AddSingleton<IHostedService>(provider => new DeclarerService(
                provider.GetRequiredKeyedService<IndexDeclarer>(collection), collection.StoreOf(provider)));
    }

    private static IndexDeclarer DeclarerOf<T>(IServiceProvider provider, AddedCollection<T> collection)
    {
        CollectionView view = provider.GetRequiredKeyedService<JsonCollection<T>>(collection.Prefix).View;
        return new(
            view.Keys, view.Indexes ?? new(view.Keys, []),
            provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.Indexes") ?? NullLogger.Instance);
    }

    // It halts a rolling deploy whose instances could not write, while the earlier ones still can.
    private static StartCheck CheckUnique<T>(IServiceProvider provider, AddedCollection<T> collection)
    {
        HelperSource<PartitionedStore> source = collection.StoreOf(provider);
        return new(source.Name, source.Turns, token => source.Turns.IsStandby(source.Name)
            ? Task.FromResult<string?>(null)
            : provider.GetRequiredKeyedService<IndexDeclarer>(collection).FindInvalidUniqueAsync(token))
        {
            FailsStart = false,
        };
    }

    // Only the cluster knows the partitions that the service has not declared.
    private static StartCheck CheckLayout(HelperSource<PartitionedStore> source, DeclaredIndex index) => new(
        source.Name, source.Turns, async token =>
        {
            PartitionedStore store = await source.OpenAsync(token).ConfigureAwait(false);
            try
            {
                index.CheckLayout(store.Name, store.Partitions.Count);
            }
            catch (ArgumentException error)
            {
                return error.Message;
            }

            try
            {
                await store.Partitions[0].ListIndexesAsync(ReadConsistency.Eventual, token).ConfigureAwait(false);
                return null;
            }
            catch (PartitionedNameException error)
            {
                return $"Index {index.Definition} is in store '{store.Name}', which has {error.Partitions} partitions. "
                    + $"Register the store only with AddPartitionedStore(\"{store.Name}\", {error.Partitions}).";
            }
        });

    private sealed class DeclarerService(IndexDeclarer declarer, HelperSource<PartitionedStore> store)
        : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
            store.Turns.RunAsync(store.Name, declarer.RunAsync, stoppingToken);
    }
}

/// <summary>A call of <c>AddJsonCollection</c>, to which later calls add indexes.</summary>
internal sealed record AddedCollection<T>(
    string Prefix, ItemCodec<T> Codec, Func<IServiceProvider, HelperSource<PartitionedStore>> StoreOf)
{
    public List<DeclaredIndex> Indexes { get; } = [];
}
