using System.Globalization;
using System.Text.Json.Serialization;
using Replication.Primitives;

namespace Replication;

/// <summary>Where a write must be flushed before it is acknowledged. The default is <see cref="Quorum"/>.</summary>
/// <remarks>A write is visible once it is committed. If the further copies are not confirmed in time, it ends as
/// Indeterminate. If the members could never provide them, or the standby is known to be down or fenced, it is
/// rejected with CopyRuleUnmet.</remarks>
[JsonConverter(typeof(WriteDurabilityJsonConverter))]
public readonly record struct WriteDurability
{
    internal WriteDurability(CopyRule? rule) => Rule = rule;

    /// <summary>Gets the level that requires a majority of the voters.</summary>
    public static WriteDurability Quorum => default;

    /// <summary>Gets the level that requires every voter that holds data.</summary>
    public static WriteDurability All => new(CopyRules.AllVoters);

    /// <summary>Gets the level that suffices if the other cluster does not confirm a GeoAcked write; or null.</summary>
    public WriteDurability? Fallback => HasFallback ? new(Rule) : null;

    /// <summary>Gets the copies that this cluster must have. For a GeoAcked write, they are its fallback's.</summary>
    internal CopyRule? Rule { get; }

    /// <summary>Gets the link of a GeoAcked write; otherwise null.</summary>
    internal string? Link => Geo?.Link;

    internal bool HasFallback => Geo is { HasFallback: true };

    // One reference, because every result of a write carries this struct.
    private GeoLevel? Geo { get; init; }

    /// <summary>Requires a majority here, and a majority of this cluster's standby cluster.</summary>
    public static WriteDurability GeoAcked() => GeoAcked("standby");

    /// <summary>Requires a majority here, and a majority of the cluster at the other end of a link.</summary>
    public static WriteDurability GeoAcked(string link)
    {
        ArgumentException.ThrowIfNullOrEmpty(link);
        return new() { Geo = new(link, HasFallback: false) };
    }

    /// <summary>Requires a majority, and copies in at least <paramref name="count"/> regions (1 to 64).</summary>
    public static WriteDurability Regions(int count) => new(new CopyRule(regionsMin: count));

    /// <summary>Requires a majority, and a copy in each named region.</summary>
    public static WriteDurability Regions(params string[] names) => names is [_, ..]
        ? new(new CopyRule(regions: names))
        : throw new ArgumentException("Name at least one region.", nameof(names));

    /// <summary>Parses <c>quorum</c>, <c>all</c>, <c>regions:2</c>, <c>regions:east,west</c> or <c>geo:LINK</c>.
    /// The last can have a fallback after a comma, as in <c>geo:standby,quorum</c>.</summary>
    /// <exception cref="FormatException">The text is not a durability level.</exception>
    public static WriteDurability Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        string[] parts = text.Split([':', '='], 2, StringSplitOptions.TrimEntries);
        parts[0] = parts[0].ToUpperInvariant();
        try
        {
            return parts switch
            {
                ["QUORUM" or "MAJORITY"] => Quorum,
                ["ALL"] => All,
                ["GEO" or "GEOACKED" or "GEO-ACKED", var links] =>
                    links.Split(',', 2, StringSplitOptions.TrimEntries) is [var link, var fallback]
                        ? GeoAcked(link).WithFallback(ParseFallback(fallback))
                        : GeoAcked(links),
                ["REGIONS", var number] when int.TryParse(number, CultureInfo.InvariantCulture, out int count) =>
                    Regions(count),
                ["REGIONS" or "REGION", var names] =>
                    Regions(names.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)),
                _ => throw Invalid(null),
            };
        }
        catch (Exception error) when (error is ArgumentException or FormatException)
        {
            throw Invalid(error);
        }

        static WriteDurability ParseFallback(string level) =>
            level.StartsWith("geo", StringComparison.OrdinalIgnoreCase) ? throw new FormatException() : Parse(level);

        FormatException Invalid(Exception? cause) => new(
            $"'{Excerpt.Of(text)}' is not a durability level. Use quorum, all, regions:N (1 to 64), "
            + "regions:NAME,NAME or "
            + "geo:LINK. Only geo:LINK can have a fallback, as in geo:standby,quorum.", cause);
    }

    /// <summary>Lets a GeoAcked write succeed at a level of this cluster, which it must then always meet. The result's
    /// <c>Durability</c> names the level reached.</summary>
    /// <remarks>The write waits for the other cluster for a tenth of the host's WriteTimeout, and not at all if that
    /// cluster is known to be down, paused or far behind.</remarks>
    /// <exception cref="InvalidOperationException">This level is not GeoAcked, or already has a fallback.</exception>
    /// <exception cref="ArgumentException">The fallback is GeoAcked.</exception>
    public WriteDurability WithFallback(WriteDurability level)
    {
        if (Geo is not { HasFallback: false })
        {
            throw new InvalidOperationException($"Level '{this}' takes no fallback. Only GeoAcked takes one.");
        }

        return level.Geo is null ? new(level.Rule) { Geo = Geo with { HasFallback = true } }
            : throw new ArgumentException($"The fallback is '{level}'. Use Quorum, Regions or All.", nameof(level));
    }

    /// <inheritdoc/>
    public override string ToString() => Rule switch
    {
        _ when Geo is not null => Geo.HasFallback ? $"geo:{Link},{Fallback}" : $"geo:{Link}",
        null => "quorum",
        _ when this == All => "all",
        { DataCopiesMin: 1, Regions.Count: 0 } => $"regions:{Rule.RegionsMin}",
        { DataCopiesMin: 1, RegionsMin: 1, Regions: [var name] }
            when int.TryParse(name, CultureInfo.InvariantCulture, out _) => $"region:{name}",
        { DataCopiesMin: 1, RegionsMin: 1 } => $"regions:{string.Join(',', Rule.Regions)}",
        _ => Rule.ToString(),
    };

    /// <summary>Gets the level that a committed write has reached.</summary>
    internal WriteDurability Reached(bool usedFallback) =>
        usedFallback ? new(Rule) : HasFallback ? GeoAcked(Link!) : this;

    private sealed record GeoLevel(string Link, bool HasFallback);
}
