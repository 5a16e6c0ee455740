using Microsoft.Extensions.DependencyInjection;

namespace Replication.Stores;

/// <summary>The keys that a registered collection or cache takes as its own.</summary>
/// <param name="Store">The store; null for the only one.</param>
/// <param name="Prefix">The start of the keys.</param>
/// <param name="ItemType">The type of a collection's items; null for the cache.</param>
/// <param name="AllowsOverlap">Whether others may lie within the prefix.</param>
internal sealed record PrefixReservation(string? Store, string Prefix, Type? ItemType, bool AllowsOverlap)
{
    private string Owner => ItemType is null ? $"the cache '{Prefix}'" : $"collection '{Prefix}' of {ItemType.Name}";

    /// <exception cref="ArgumentException">It would share keys with an earlier one.</exception>
    public static void Add(IServiceCollection services, string? store, string prefix, Type? type, bool allowsOverlap)
    {
        PrefixReservation added = new(store, prefix, type, allowsOverlap);
        foreach (PrefixReservation other in services.Where(service => service.ServiceType == typeof(PrefixReservation))
            .Select(service => service.ImplementationInstance).OfType<PrefixReservation>())
        {
            if ((added.RefusalOf(other) ?? other.RefusalOf(added)) is { } refusal)
            {
                throw new ArgumentException(refusal, nameof(prefix));
            }
        }

        services.AddSingleton(added);
    }

    private string? RefusalOf(PrefixReservation inner)
    {
        if ((Store ?? inner.Store) != (inner.Store ?? Store)
            || !inner.Prefix.StartsWith(Prefix, StringComparison.Ordinal)
            || (inner.Prefix, inner.ItemType) == (Prefix, ItemType))
        {
            return null;
        }

        string problem = $"The keys of {Owner} would include those of {inner.Owner}. Choose prefixes where neither "
            + "starts with the other.";

        // JSON of another type usually deserializes without an error, and a write would then mix the two.
        return ItemType is not null && inner.ItemType is not null && ItemType != inner.ItemType ? problem
            : AllowsOverlap ? null
            : $"{problem} If data is already stored so, set AllowPrefixOverlap in the options of {Owner}.";
    }
}
