using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Declares the upgrades of a collection that <c>AddJsonCollection</c> has added.</summary>
public static class JsonUpgradeServiceCollectionExtensions
{
    /// <summary>Declares an upgrade of the collection that was added last, after its earlier ones. Every read applies
    /// it, and one instance in the primary cluster stores it in the items in the background.</summary>
    /// <remarks>The functions must be thread-safe, and depend only on the item. Names match in any case.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="name">1 to 64 ASCII letters, digits, dots, dashes and underscores. Items store it.</param>
    /// <param name="upgrade">Sets the new members from the old ones, which it leaves as they are. It runs on each item
    /// that was last written without this upgrade.</param>
    /// <param name="downgrade">Sets the old members from the new ones in each write, for older instances.</param>
    /// <param name="sets">The JSON members that <paramref name="upgrade"/> may change; null for any. Indexes on these
    /// wait until every item has the upgrade. A collection with a unique index must name them.</param>
    /// <param name="removes">The old JSON members, such as <c>address.street</c>, once no instance needs them.</param>
    /// <returns>The services.</returns>
    /// <exception cref="ArgumentException">The upgrade cannot work. The message says why.</exception>
    public static IServiceCollection Upgrade(
        this IServiceCollection services, string name, Action<JsonObject> upgrade,
        Action<JsonObject>? downgrade = null, IEnumerable<string>? sets = null, IEnumerable<string>? removes = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        AddedUpgrades added = services.Select(service => service.ImplementationInstance).OfType<AddedUpgrades>()
            .LastOrDefault() ?? throw new InvalidOperationException(
                $"Upgrade '{name}' has no collection. Call AddJsonCollection first.");
        added.All = new ItemUpgrade(name, upgrade, downgrade, sets, removes).After(added.All);
        return services;
    }
}

/// <summary>The upgrades that follow a call of <c>AddJsonCollection</c>.</summary>
internal sealed class AddedUpgrades
{
    public ItemUpgrade[] All { get; set; } = [];
}
