namespace Harness.Federation;

/// <summary>A mount of the federation workload. Each has a standby in the region that does not own it.</summary>
/// <param name="Owner">The region of the store's primary.</param>
internal sealed record MountSpec(string Prefix, string Owner)
{
    public static IReadOnlyList<string> Regions { get; } = ["eu", "us"];

    /// <summary>Gets all mounts, in the order of their keys.</summary>
    public static IReadOnlyList<MountSpec> All { get; } =
    [
        new("cached/", "us") { IsCached = true },
        new("eu/", "eu") { IsRequired = true },
        new("eu/placed/", "eu") { HasPlacementRule = true },
        new("eu/private/", "eu") { HasPlacementRule = true, HasEgressRule = true },
        new("us/", "us"),
        new("us/placed/", "us") { HasPlacementRule = true },
    ];

    public static IReadOnlyList<string> AllKeys { get; } =
        [.. All.SelectMany(mount => Enumerable.Range(0, 3).Select(number => $"{mount.Marker}{number}"))];

    public bool IsRequired { get; init; }

    public bool IsCached { get; init; }

    /// <summary>Gets whether only the owner's copy may be read.</summary>
    public bool HasPlacementRule { get; init; }

    /// <summary>Gets whether only readers in the owner's region may get the data.</summary>
    public bool HasEgressRule { get; init; }

    /// <summary>Gets the text with which this mount's keys and values start, and which no others contain.</summary>
    public string Marker => $"{Prefix}key";

    /// <summary>Gets the mount with the longest prefix of a key.</summary>
    public static MountSpec Of(string key) =>
        All.LastOrDefault(mount => key.StartsWith(mount.Prefix, StringComparison.Ordinal))
            ?? throw new FormatException($"The key '{key}' is in no mount.");

    /// <summary>Gets the name of the store that a region owns. The drivers observe the leader of "kv".</summary>
    public static string StoreOf(string owner) => owner == "us" ? "kv" : owner;

    public bool Allows(string reader, string? source) =>
        (!HasEgressRule || reader == Owner) && (!HasPlacementRule || source == Owner);
}
