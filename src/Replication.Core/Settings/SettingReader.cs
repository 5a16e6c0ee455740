using Microsoft.Extensions.Configuration;

namespace Replication.Settings;

/// <summary>Reads the settings of a table, without reflection. An unknown key or an invalid value is an error.
/// </summary>
internal static class SettingReader
{
    /// <summary>Reads a section of an application's configuration.</summary>
    public static void Read<T>(this IReadOnlyList<Setting<T>> table, IConfiguration section, T target) =>
        Apply(table.Collect(SettingKey.Of(section)), target);

    /// <summary>Finds the settings that one source gives, in the order of the table.</summary>
    /// <remarks>The root's own value is ignored: it comes from an unrelated variable, such as REPLICATION.</remarks>
    public static Assignment<T>[] Collect<T>(this IReadOnlyList<Setting<T>> table, SettingKey root)
    {
        Dictionary<string, SettingKey> given = new(StringComparer.OrdinalIgnoreCase);
        Visit(root, "", [.. table.SelectMany(NamesOf)], given);
        Assignment<T>[] found =
        [
            .. from setting in table
            from name in NamesOf(setting)
            where given.ContainsKey(name)
            let assignment = new Assignment<T>(setting, given[name], IsFlat: name != setting.Path)
            where !IsUnset(assignment)
            select assignment,
        ];
        RefuseRepeats(found);
        return found;
    }

    /// <summary>Applies settings by their <see cref="Setting{T}.Order"/>. Among equals, the later one wins.</summary>
    public static void Apply<T>(IEnumerable<Assignment<T>> assignments, T target)
    {
        foreach ((Setting<T> setting, SettingKey key, _) in assignments.OrderBy(each => each.Setting.Order))
        {
            foreach (SettingValue value in setting.ValuesOf(key))
            {
                value.Key.At(() => setting.Apply(target, value.Text));
            }
        }
    }

    private static string[] NamesOf<T>(Setting<T> setting) =>
        setting.HasFlag && setting.Name != setting.Path ? [setting.Path, setting.Name] : [setting.Path];

    private static bool IsUnset<T>(Assignment<T> assignment) => assignment is
    {
        IsFlat: true, Key: { Value: "", Source.SkipsEmptyValues: true },
        Setting: { KeepsEmpty: false, IsList: false, Expand: null },
    };

    // A key can be both a setting and the parent of settings, as Transport:Listen is.
    private static void Visit(SettingKey parent, string prefix, string[] names, Dictionary<string, SettingKey> given)
    {
        parent.Only([.. names.Select(name => name.Split(':')[0]).Distinct()]);
        foreach (SettingKey key in parent.Children)
        {
            string start = $"{key.Name}:";
            string[] below =
            [
                .. names.Where(name => name.StartsWith(start, StringComparison.OrdinalIgnoreCase))
                    .Select(name => name[start.Length..]),
            ];
            if (below.Length == 0)
            {
                given[prefix + key.Name] = key;
                continue;
            }

            if (key.Value is { Length: > 0 })
            {
                given[prefix + key.Name] = names.Contains(key.Name, StringComparer.OrdinalIgnoreCase)
                    ? key with { Children = [] }
                    : throw key.Invalid("an object is expected");
            }

            Visit(key, prefix + start, below, given);
        }
    }

    // A section does not tell which of its sources is the later one, so neither name of a setting can win.
    private static void RefuseRepeats<T>(Assignment<T>[] assignments)
    {
        Dictionary<string, SettingKey> first = new(StringComparer.OrdinalIgnoreCase);
        foreach ((Setting<T> setting, SettingKey key, _) in assignments)
        {
            foreach (SettingValue value in setting.ValuesOf(key))
            {
                string entry = $"{setting.Name}:{value.Entry}";
                if (!first.TryAdd(entry, value.Key) && first[entry].Path != value.Key.Path)
                {
                    throw key.Source.Repeated(first[entry], value.Key);
                }
            }
        }
    }
}
