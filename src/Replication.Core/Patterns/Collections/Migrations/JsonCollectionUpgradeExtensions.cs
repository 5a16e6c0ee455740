using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Migrates the items of a <see cref="JsonCollection{T}"/> to a new shape.</summary>
public static class JsonCollectionUpgradeExtensions
{
    /// <summary>Gets a handle that also applies an upgrade, after its earlier ones, for a program without dependency
    /// injection. Keep the handle, and call <see cref="RunUpgradesAsync"/> on it.</summary>
    /// <remarks>The functions must be thread-safe, and depend only on the item. Names match in any case.</remarks>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="collection">The collection.</param>
    /// <param name="name">1 to 64 ASCII letters, digits, dots, dashes and underscores. Items store it.</param>
    /// <param name="upgrade">Sets the new members from the old ones, which it leaves as they are. It runs on each item
    /// that was last written without this upgrade.</param>
    /// <param name="downgrade">Sets the old members from the new ones in each write, for older instances.</param>
    /// <param name="sets">The JSON members that <paramref name="upgrade"/> may change; null for any. Indexes on these
    /// wait until every item has the upgrade. A collection with a unique index must name them.</param>
    /// <param name="removes">The old JSON members, such as <c>address.street</c>, once no instance needs them.</param>
    /// <exception cref="ArgumentException">The upgrade cannot work. The message says why.</exception>
    public static JsonCollection<T> WithUpgrade<T>(
        this JsonCollection<T> collection, string name, Action<JsonObject> upgrade,
        Action<JsonObject>? downgrade = null, IEnumerable<string>? sets = null, IEnumerable<string>? removes = null)
    {
        ArgumentNullException.ThrowIfNull(collection);
        return collection.WithUpgrades(
            new ItemUpgrade(name, upgrade, downgrade, sets, removes).After(collection.Codec.Upgrades?.All ?? []));
    }

    /// <summary>Stores the upgrades in every item, also in those that older instances write later, until canceled. It
    /// then returns. One caller at a time does the work, and continues where the last one stopped.
    /// <c>AddJsonCollection</c> hosts this for you.</summary>
    /// <typeparam name="T">The type of the values.</typeparam>
    /// <param name="collection">The collection.</param>
    /// <param name="logger">Receives the progress, and the failures after which it tries again.</param>
    /// <param name="cancellationToken">Stops the pass.</param>
    /// <exception cref="InvalidOperationException">The collection declares no upgrade.</exception>
    public static Task RunUpgradesAsync<T>(
        this JsonCollection<T> collection, ILogger? logger = null, CancellationToken cancellationToken = default) =>
        PassOf(collection, logger).RunAsync(cancellationToken);

    /// <summary>Reads how far the background pass is with this handle's upgrades, on whichever instance it runs.
    /// </summary>
    /// <exception cref="InvalidOperationException">The collection declares no upgrade.</exception>
    public static Task<UpgradeProgress> GetUpgradeProgressAsync<T>(
        this JsonCollection<T> collection, CancellationToken cancellationToken = default) =>
        PassOf(collection, null).ReadProgressAsync(cancellationToken);

    /// <summary>Goes through all items now, and stores the upgrades in those that lack one. It is safe beside the
    /// background pass, and can be repeated.</summary>
    /// <exception cref="InvalidOperationException">The collection declares no upgrade.</exception>
    /// <exception cref="KeyValueStoreException">An active-active link merges the keys.</exception>
    public static Task<UpgradeProgress> UpgradeItemsAsync<T>(
        this JsonCollection<T> collection, CancellationToken cancellationToken = default) =>
        PassOf(collection, null).RunOnceAsync(cancellationToken);

    internal static JsonCollection<T> WithUpgrades<T>(this JsonCollection<T> collection, ItemUpgrade[] all) =>
        all is [] ? collection : collection.With(collection.Codec.WithUpgrades(all)).WithIndexes([]);

    private static UpgradePass PassOf<T>(JsonCollection<T> collection, ILogger? logger)
    {
        ArgumentNullException.ThrowIfNull(collection);
        return collection.Codec.Upgrades is { } upgrades
            ? new(collection.View, upgrades, logger)
            : throw new InvalidOperationException(
                $"Collection '{collection.Keys.Prefix}' declares no upgrade. Declare one with Upgrade, or with "
                + "WithUpgrade if you construct the collection.");
    }
}
