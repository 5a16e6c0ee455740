using System.Globalization;
using System.Text.Json.Serialization;
using Replication.Groups.Proposals;
using Replication.Raft.Quorums;

namespace Replication.Kv;

/// <summary>Where a write must be flushed before it is acknowledged. The default is <see cref="Quorum"/>.</summary>
/// <remarks>A write is visible once it is committed. If the further copies are not confirmed in time, it ends as
/// Indeterminate. If the members could never provide them, it is rejected with CopyRuleUnmet.</remarks>
[JsonConverter(typeof(WriteDurabilityJsonConverter))]
public readonly record struct WriteDurability
{
    internal WriteDurability(CopyRule? rule) => Rule = rule;

    /// <summary>Gets the level that requires a majority of the voters.</summary>
    public static WriteDurability Quorum => default;

    /// <summary>Gets the level that requires every voter that holds data.</summary>
    public static WriteDurability All => new(Acknowledgements.AllVoters);

    internal CopyRule? Rule { get; }

    /// <summary>Gets the link of a GeoAcked write; otherwise null.</summary>
    internal string? Link { get; private init; }

    /// <summary>Requires a majority here, and a majority of the cluster at the other end of a link.</summary>
    public static WriteDurability GeoAcked(string link)
    {
        ArgumentException.ThrowIfNullOrEmpty(link);
        return new() { Link = link };
    }

    /// <summary>Requires a majority, and copies in at least <paramref name="count"/> regions (1 to 64).</summary>
    public static WriteDurability Regions(int count) => new(new CopyRule(regionsMin: count));

    /// <summary>Requires a majority, and a copy in each named region.</summary>
    public static WriteDurability Regions(params string[] names) => names is [_, ..]
        ? new(new CopyRule(regions: names))
        : throw new ArgumentException("Name at least one region.", nameof(names));

    /// <summary>Parses <c>quorum</c>, <c>all</c>, <c>regions:2</c>, <c>regions:east,west</c> or <c>geo:LINK</c>.
    /// </summary>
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
                ["GEO" or "GEOACKED" or "GEO-ACKED", var link] => GeoAcked(link),
                ["REGIONS", var number] when int.TryParse(number, CultureInfo.InvariantCulture, out int count) =>
                    Regions(count),
                ["REGIONS" or "REGION", var names] =>
                    Regions(names.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)),
                _ => throw Invalid(null),
            };
        }
        catch (ArgumentException error)
        {
            throw Invalid(error);
        }

        FormatException Invalid(Exception? cause) => new(
            $"'{text}' is not a durability level. Use quorum, all, regions:N (1 to 64), regions:NAME,NAME or "
            + "geo:LINK.", cause);
    }

    /// <inheritdoc/>
    public override string ToString() => Rule switch
    {
        null => Link is null ? "quorum" : $"geo:{Link}",
        _ when this == All => "all",
        { DataCopiesMin: 1, Regions.Count: 0 } => $"regions:{Rule.RegionsMin}",
        { DataCopiesMin: 1, RegionsMin: 1, Regions: [var name] }
            when int.TryParse(name, CultureInfo.InvariantCulture, out _) => $"region:{name}",
        { DataCopiesMin: 1, RegionsMin: 1 } => $"regions:{string.Join(',', Rule.Regions)}",
        _ => Rule.ToString(),
    };
}
