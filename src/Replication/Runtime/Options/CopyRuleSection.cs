using System.Globalization;
using Microsoft.Extensions.Configuration;
using Replication.Raft.Quorums;

namespace Replication.Runtime;

/// <summary>Reads <see cref="CopyRule"/> values from configuration. The binder cannot: it leaves an immutable object
/// unchanged and skips invalid dictionary items, which would silently weaken durability.</summary>
internal static class CopyRuleSection
{
    /// <summary>Reads a rule given as text or as an object; null if the section is absent or empty.</summary>
    /// <exception cref="InvalidOperationException">The section is not a valid rule.</exception>
    public static CopyRule? Read(IConfigurationSection? section)
    {
        try
        {
            return section is null ? null
                : !section.GetChildren().Any() ? (section.Value is { Length: > 0 } text ? CopyRule.Parse(text) : null)
                : string.IsNullOrEmpty(section.Value) ? ReadObject(section)
                : throw Invalid(section, "The rule is also given as an object. Use the same form in all sources.");
        }
        catch (Exception error) when (error is FormatException or ArgumentException)
        {
            throw Invalid(section!, error.Message);
        }
    }

    /// <summary>Reads a rule for each child of a section.</summary>
    /// <exception cref="InvalidOperationException">A child is not a valid rule.</exception>
    public static void ReadAll(IConfigurationSection? section, IDictionary<string, CopyRule> rules)
    {
        foreach (IConfigurationSection group in ChildrenOf(section, "Give a rule for each group name."))
        {
            rules[group.Key] = Read(group) ?? CopyRule.Majority;
        }
    }

    private static CopyRule ReadObject(IConfigurationSection section)
    {
        string[] keys = [nameof(CopyRule.DataCopiesMin), nameof(CopyRule.RegionsMin), nameof(CopyRule.Regions)];
        if (section.GetChildren().FirstOrDefault(child => !keys.Contains(child.Key, StringComparer.OrdinalIgnoreCase))
            is { } unknown)
        {
            throw Invalid(unknown, $"The keys of a rule are {string.Join(", ", keys)}.");
        }

        return new CopyRule(
            ReadCount(section.GetSection(nameof(CopyRule.DataCopiesMin))),
            ReadCount(section.GetSection(nameof(CopyRule.RegionsMin))),
            ChildrenOf(section.GetSection(nameof(CopyRule.Regions)), "Give an array of region names.")
                .Select(region => region.Value ?? throw Invalid(region, "Give a region name.")));
    }

    private static int ReadCount(IConfigurationSection section) => !section.Exists() ? 1
        : int.TryParse(section.Value, CultureInfo.InvariantCulture, out int count) ? count
        : throw Invalid(section, "Give a whole number.");

    private static IEnumerable<IConfigurationSection> ChildrenOf(IConfigurationSection? section, string advice) =>
        section is { Value.Length: > 0 } ? throw Invalid(section, advice) : section?.GetChildren() ?? [];

    private static InvalidOperationException Invalid(IConfigurationSection section, string advice) =>
        new($"The setting '{section.Path}'{(section.Value is { } value ? $" = '{value}'" : "")} is invalid. {advice}");
}
