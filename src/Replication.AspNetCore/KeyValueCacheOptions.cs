using Replication.Patterns.Collections;

namespace Replication;

/// <summary>The limits of the distributed cache. Use the same values in all instances of a service.</summary>
public sealed class KeyValueCacheOptions
{
    /// <summary>Gets or sets the most bytes of keys and values that all instances store together. The default is
    /// 256 MiB.</summary>
    public long MaxBytes { get; set; } = 256 << 20;

    /// <summary>Gets or sets the most entries that all instances store together. Each needs one of the store's leases.
    /// The default is 100,000.</summary>
    public long MaxEntries { get; set; } = 100_000;

    /// <summary>Gets or sets how long after it was set an entry ends at the latest, even if reads renew it. From 1 s to
    /// 365 days; the default is 30 days.</summary>
    public TimeSpan MaxLifetime { get; set; } = TimeSpan.FromDays(30);

    /// <summary>Gets or sets whether the prefix may include the keys of other prefixes, as
    /// <see cref="JsonCollectionOptions.AllowPrefixOverlap"/> does for a collection. The default is false.</summary>
    public bool AllowPrefixOverlap { get; set; }

    internal KeyValueCacheOptions ValidatedCopy(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MaxBytes);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MaxEntries);
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxLifetime, TimeSpan.FromSeconds(1));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(MaxLifetime, TimeSpan.FromDays(365));
        if (!AllowPrefixOverlap)
        {
            CollectionKeys.RequireSeparator(prefix, nameof(KeyValueCacheOptions));
        }

        return (KeyValueCacheOptions)MemberwiseClone();
    }
}
