using System.ComponentModel;
using System.Globalization;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>The copies that an entry needs in addition to a majority of the voters. Immutable.</summary>
/// <remarks>Only members that hold data count. Learners count toward regions, but not toward
/// <see cref="DataCopiesMin"/>.</remarks>
[TypeConverter(typeof(Converter))]
public sealed class CopyRule : IEquatable<CopyRule>
{
    private readonly string[] _regions;

    /// <summary>Creates a rule.</summary>
    /// <param name="dataCopiesMin">How many voters with data must have the entry. A majority always includes
    /// one.</param>
    /// <param name="regionsMin">How many regions must have it. Members without a region count as one region.</param>
    /// <param name="regions">The regions that must each have it; null for none.</param>
    /// <exception cref="ArgumentException">A number is below 1 or above <see cref="Membership.MembersMax"/>, or a name
    /// is null, too long or repeated.</exception>
    public CopyRule(int dataCopiesMin = 1, int regionsMin = 1, IEnumerable<string>? regions = null)
    {
        ThrowIfNoCount(dataCopiesMin, nameof(dataCopiesMin));
        ThrowIfNoCount(regionsMin, nameof(regionsMin));
        DataCopiesMin = dataCopiesMin;
        RegionsMin = regionsMin;
        _regions = [.. (regions ?? []).Order(StringComparer.Ordinal)];
        if (_regions.Length > Membership.MembersMax || _regions.Distinct().Count() != _regions.Length
            || Array.Exists(_regions, region => region is not { Length: <= Membership.RegionCharsMax }))
        {
            throw new ArgumentException(
                $"The regions '{string.Join("', '", _regions)}' must be at most {Membership.MembersMax} different "
                    + $"names of at most {Membership.RegionCharsMax} characters.",
                nameof(regions));
        }
    }

    /// <summary>Gets the rule that requires only a majority.</summary>
    public static CopyRule Majority { get; } = new();

    /// <summary>Gets how many voters with data must have the entry.</summary>
    public int DataCopiesMin { get; }

    /// <summary>Gets how many regions must have the entry.</summary>
    public int RegionsMin { get; }

    /// <summary>Gets the regions that must each have the entry, in ordinal order.</summary>
    public IReadOnlyList<string> Regions => _regions;

    /// <summary>Parses a rule, such as <c>copies=2, regions=2, region=east</c> or <c>majority</c>.</summary>
    /// <param name="text">The parts of the rule, separated by commas. Empty text means the majority alone.</param>
    /// <returns>The rule.</returns>
    /// <exception cref="FormatException">The text is not a valid rule.</exception>
    public static CopyRule Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        int copies = 1;
        int regionsMin = 1;
        List<string> regions = [];
        foreach (string part in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            switch (part.Split('=', 2, StringSplitOptions.TrimEntries))
            {
                case ["majority" or "Majority" or "a majority"]:
                case ["copies", var count] when int.TryParse(count, CultureInfo.InvariantCulture, out copies):
                case ["regions", var least] when int.TryParse(least, CultureInfo.InvariantCulture, out regionsMin):
                    break;
                case ["region", var name]:
                    regions.Add(name);
                    break;
                default:
                    throw new FormatException(
                        $"'{part}' is not a copy rule. Use majority, copies=N, regions=N or region=NAME, separated by "
                            + "commas.");
            }
        }

        try
        {
            return new CopyRule(copies, regionsMin, regions);
        }
        catch (ArgumentException error)
        {
            throw new FormatException($"'{text}' is not a valid copy rule: {error.Message}", error);
        }
    }

    /// <summary>Tells why some members can never satisfy this rule.</summary>
    /// <param name="members">One configuration of a group.</param>
    /// <returns>A phrase for an error message; null if they can.</returns>
    public string? Obstacle(IReadOnlyList<RaftMember> members)
    {
        ArgumentNullException.ThrowIfNull(members);
        int copies = members.Count(member => member.Role == MemberRole.Voter);
        string[] regions = [.. members.Where(member => member.HoldsData).Select(member => member.Region).Distinct()];
        return copies < DataCopiesMin ? $"{DataCopiesMin} data copies are required, but {copies} voters store data"
            : regions.Length < RegionsMin ? $"{RegionsMin} regions are required, but {regions.Length} store data"
            : Array.Find(_regions, region => !regions.Contains(region)) is { } missing
                ? $"region '{missing}' is required, but no member there stores data"
            : null;
    }

    /// <inheritdoc/>
    public bool Equals(CopyRule? other) =>
        other is not null
        && DataCopiesMin == other.DataCopiesMin
        && RegionsMin == other.RegionsMin
        && _regions.AsSpan().SequenceEqual(other._regions);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as CopyRule);

    /// <inheritdoc/>
    public override int GetHashCode() => unchecked((((DataCopiesMin * 31) + RegionsMin) * 31) + _regions.Length);

    /// <inheritdoc/>
    public override string ToString() =>
        string.Join(", ", Demands().DefaultIfEmpty("a majority"));

    private IEnumerable<string> Demands()
    {
        if (DataCopiesMin > 1)
        {
            yield return $"copies={DataCopiesMin}";
        }

        if (RegionsMin > 1)
        {
            yield return $"regions={RegionsMin}";
        }

        foreach (string region in _regions)
        {
            yield return $"region={region}";
        }
    }

    private static void ThrowIfNoCount(int count, string paramName)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1, paramName);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, Membership.MembersMax, paramName);
    }

    private sealed class Converter : TextConverter
    {
        protected override object Parse(string text) => CopyRule.Parse(text);
    }
}
