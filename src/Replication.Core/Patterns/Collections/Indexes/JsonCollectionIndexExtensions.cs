using System.Linq.Expressions;
using Replication.Patterns.Collections;
using Replication.Patterns.Partitioning;

namespace Replication;

/// <summary>Declares and uses the indexes of a <see cref="JsonCollection{T}"/>.</summary>
public static class JsonCollectionIndexExtensions
{
    /// <summary>Gets a declared index, without calling the store.</summary>
    /// <exception cref="ArgumentException">The collection declares no such index.</exception>
    public static JsonIndex<T> Index<T>(this JsonCollection<T> collection, string name)
    {
        IReadOnlyList<DeclaredIndex> all = DeclaredBy(collection);
        ArgumentNullException.ThrowIfNull(name);
        return all.FirstOrDefault(index => index.Definition.Name == name) is { } found
            ? new(collection.View, collection.Mapper, found)
            : throw new ArgumentException(
                $"Collection '{collection.Keys.Prefix}' declares no index '{name}'. " + (all is []
                    ? "Declare it with HasIndex, or with WithIndex if you construct the collection."
                    : $"It has {string.Join(", ", all.Select(index => $"'{index.Definition.Name}'"))}."), nameof(name));
    }

    /// <summary>Gets a handle that also declares an index, for a program without dependency injection. Keep the
    /// handle, and call <see cref="CreateIndexesAsync"/> on it.</summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="collection">The collection.</param>
    /// <param name="name">1 to 64 ASCII letters, digits, dots, dashes and underscores.</param>
    /// <param name="first">A stored string, number, boolean or time, such as <c>order => order.Address.City</c>.
    /// </param>
    /// <param name="second">The member that orders items with the same first one, if any.</param>
    /// <param name="third">The member that orders items with the same first two, if any.</param>
    /// <param name="ignoreCase">Whether its strings are compared by Unicode simple case folding.</param>
    /// <exception cref="ArgumentException">The index cannot work. The message says why.</exception>
    public static JsonCollection<T> WithIndex<T>(
        this JsonCollection<T> collection, string name, Expression<Func<T, object?>> first,
        Expression<Func<T, object?>>? second = null, Expression<Func<T, object?>>? third = null,
        bool ignoreCase = false) =>
        Declare(collection, name, [first, second, third], isUnique: false, ignoreCase);

    /// <summary>Gets a handle that also declares an index in which no two items have the same values, unless one of
    /// these is null. Its puts fail until <see cref="CreateIndexesAsync"/> has made the store enforce that.</summary>
    /// <inheritdoc cref="WithIndex"/>
    public static JsonCollection<T> WithUniqueIndex<T>(
        this JsonCollection<T> collection, string name, Expression<Func<T, object?>> first,
        Expression<Func<T, object?>>? second = null, Expression<Func<T, object?>>? third = null,
        bool ignoreCase = false) =>
        Declare(collection, name, [first, second, third], isUnique: true, ignoreCase);

    /// <summary>Gets a view whose puts do not wait for unique indexes, to correct the duplicates that keep one from
    /// being enforced. The store still maintains every index, and enforces those that it already does.</summary>
    public static JsonCollection<T> WithoutIndexes<T>(this JsonCollection<T> collection)
    {
        ArgumentNullException.ThrowIfNull(collection);
        return collection.With(collection.View with { Indexes = null });
    }

    /// <summary>Adds the declared indexes that the store's partitions lack. They are built in the background.
    /// <c>AddJsonCollection</c> does this for you. An index of release 0.5 that cannot be replaced yet stays in use.
    /// </summary>
    /// <exception cref="KeyValueStoreException">The store has 32 indexes, its upgrade to release 0.6 is not finished,
    /// or an index is unique and an active-active link merges its keys.</exception>
    /// <exception cref="WriteFailedException">An index may not exist. Retrying is harmless.</exception>
    public static async Task CreateIndexesAsync<T>(
        this JsonCollection<T> collection, CancellationToken cancellationToken = default)
    {
        IReadOnlyList<DeclaredIndex> all = DeclaredBy(collection);
        PartitionedStore store = await collection.Keys.OpenAsync(cancellationToken).ConfigureAwait(false);
        foreach (DeclaredIndex index in all)
        {
            await PartitionCalls.EachAsync(
                store.PartitionsOf(collection.Keys.After([])),
                (at, stop) => CreateAsync(store.Partitions[at], index, stop), cancellationToken).ConfigureAwait(false);
        }

        collection.View.Indexes?.Waits.Restart();
    }

    internal static JsonCollection<T> WithIndexes<T>(this JsonCollection<T> collection, DeclaredIndex[] added)
    {
        DeclaredIndex[] all =
            [.. DeclaredBy(collection).Concat(added).Select(index => collection.Codec.Upgrades?.Bind(index) ?? index)];
        return all is [] ? collection : collection.With(collection.View with { Indexes = new(collection.Keys, all) });
    }

    private static async ValueTask<IndexInfo> CreateAsync(
        IKeyValueStore partition, DeclaredIndex index, CancellationToken token)
    {
        try
        {
            return await partition.CreateIndexAsync(index.Definition, token).ConfigureAwait(false);
        }
        catch (Exception error)
            when (error is AccessDeniedException or KeyValueStoreException { Error: StoreError.UpgradePending })
        {
            IndexListing listing =
                await IndexWaits.ListAsync(partition, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            if (index.FindIn(listing) is { } existing)
            {
                return existing;
            }

            throw;
        }
    }

    private static IReadOnlyList<DeclaredIndex> DeclaredBy<T>(JsonCollection<T> collection)
    {
        ArgumentNullException.ThrowIfNull(collection);
        return collection.View.Indexes?.All ?? [];
    }

    private static JsonCollection<T> Declare<T>(
        JsonCollection<T> collection, string name, LambdaExpression?[] members, bool isUnique, bool ignoreCase)
    {
        ArgumentNullException.ThrowIfNull(collection);
        return collection.WithIndexes(
            [new(collection.Keys.Prefix, name, ItemReader.Of(collection.Codec), members, isUnique, ignoreCase)]);
    }
}
