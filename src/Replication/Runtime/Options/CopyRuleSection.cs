using Microsoft.Extensions.Configuration;
using Replication.Parsing;
using Replication.Settings;

namespace Replication.Runtime;

/// <summary>Reads <see cref="CopyRule"/> values from configuration. The binder cannot: it leaves an immutable object
/// unchanged and skips invalid dictionary items, which would silently weaken durability.</summary>
internal static class CopyRuleSection
{
    /// <summary>Reads a rule given as text or as an object; null if the section is absent or empty.</summary>
    /// <exception cref="InvalidOperationException">The section is not a valid rule.</exception>
    public static CopyRule? Read(IConfigurationSection? section) =>
        section is null ? null : Read(SettingKey.Of(section));

    /// <summary>Reads a rule for each child of a section.</summary>
    /// <exception cref="InvalidOperationException">A child is not a valid rule.</exception>
    public static void ReadAll(IConfigurationSection? section, IDictionary<string, CopyRule> rules)
    {
        const string Expected = "a rule for each group name";
        foreach (SettingKey group in section is null ? [] : ChildrenOf(SettingKey.Of(section), Expected))
        {
            rules[group.Name] = Read(group) ?? CopyRule.Majority;
        }
    }

    /// <inheritdoc cref="Read(IConfigurationSection)"/>
    public static CopyRule? Read(SettingKey key)
    {
        if (key.Children.Count == 0)
        {
            return string.IsNullOrEmpty(key.Value) ? null : key.At(() => CopyRule.Parse(key.Value));
        }

        if (!string.IsNullOrEmpty(key.Value))
        {
            throw key.Invalid("the rule is also given as an object. Use the same form in all sources");
        }

        key.Only(nameof(CopyRule.DataCopiesMin), nameof(CopyRule.RegionsMin), nameof(CopyRule.Regions));
        return key.At(() => new CopyRule(
            key[nameof(CopyRule.DataCopiesMin)].Parse(Quantities.Count, 1),
            key[nameof(CopyRule.RegionsMin)].Parse(Quantities.Count, 1),
            ChildrenOf(key[nameof(CopyRule.Regions)], "an array of region names")
                .Select(region => region.Value ?? throw region.Invalid("a region name is expected"))));
    }

    private static IReadOnlyList<SettingKey> ChildrenOf(SettingKey key, string expected) =>
        string.IsNullOrEmpty(key.Value) ? key.Children : throw key.Invalid($"{expected} is expected");
}
