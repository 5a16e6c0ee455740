using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Configuration;

namespace Replication.Settings;

/// <summary>One row of a table of settings: its names, and how a text becomes an option.</summary>
/// <param name="Path">The nested name, which follows the options classes, such as <c>Host:WriteTimeout</c>.</param>
/// <param name="Form">What a value looks like, for <c>--help</c>.</param>
/// <param name="Description">One line for <c>--help</c>.</param>
/// <param name="Apply">Sets the option, or throws a <see cref="FormatException"/> that says what is expected.</param>
internal sealed record Setting<T>(string Path, string Form, string Description, Action<T, string> Apply)
{
    /// <summary>Creates a setting that has no flat name and no flag.</summary>
    public Setting(string path, Action<T, string> apply)
        : this(path, "", "", apply)
    {
    }

    /// <summary>Gets the flat name, by default the end of the path. Rows with one name are the same setting.</summary>
    public string Name { get; init; } = Form.Length == 0 ? Path : ConfigurationPath.GetSectionKey(Path);

    public bool HasFlag => Form.Length > 0;

    /// <summary>Gets the flag, such as <c>--write-timeout</c>.</summary>
    public string Option => $"--{JsonNamingPolicy.KebabCaseLower.ConvertName(Name)}";

    /// <summary>Gets whether the value is a comma-separated list, which a file may give as an array.</summary>
    public bool IsList => Form is "NAMES" or "ADDRESSES" or "IDS" or "RULE" or "LEVELS" or "NAME=PRIORITY,...";

    /// <summary>Gets how a key with several entries, or with an object, becomes texts; null for a value or a list.
    /// </summary>
    public Func<SettingKey, IEnumerable<SettingValue>>? Expand { get; init; }

    /// <summary>Gets when the setting is applied: a negative number before the others, a positive one after them.
    /// </summary>
    public int Order { get; init; }

    /// <summary>Gets whether an empty value always counts, because ignoring it would be unsafe.</summary>
    public bool KeepsEmpty { get; init; }

    /// <summary>Creates a setting that is accepted with any value, and has no effect.</summary>
    public static Setting<T> Ignored(string path) => new(path, (_, _) => { }) { Expand = _ => [] };

    public IEnumerable<SettingValue> ValuesOf(SettingKey key) =>
        Expand is not null ? key.At(() => Expand(key).ToList())
        : key.Exists ? [new(key, IsList ? key.List : Decimal(key.Text))]
        : [];

    // Configuration files of .NET may give numbers in hexadecimal.
    private string Decimal(string text) => Form is "NUMBER" or "SIZE" && text is ['0', 'x' or 'X', .. string digits]
        && ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong number)
        ? $"{number}"
        : text;
}

/// <summary>A text for <see cref="Setting{T}.Apply"/>.</summary>
/// <param name="Key">The key that errors name.</param>
/// <param name="Text">The text, in the form of the setting's flag.</param>
/// <param name="Entry">What it sets if the setting has several entries, such as a node's id.</param>
internal sealed record SettingValue(SettingKey Key, string Text, string Entry = "")
{
    /// <summary>Gets one text for each element of an array.</summary>
    public static IEnumerable<SettingValue> OfElements(SettingKey key) =>
        key.Elements.Select(element => new SettingValue(element, element.Text, element.Name));
}

/// <summary>A key or a flag that gives a setting, and whether it has the setting's flat name.</summary>
internal sealed record Assignment<T>(Setting<T> Setting, SettingKey Key, bool IsFlat);
