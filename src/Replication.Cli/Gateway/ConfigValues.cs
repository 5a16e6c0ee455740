using System.Text.RegularExpressions;
using Replication.Access;
using Replication.Access.Yaml;
using Replication.Cli.Settings;
using Replication.Parsing;

namespace Replication.Cli.Gateway;

/// <summary>Reads the values of a gateway file, which may come from the environment or from other files.</summary>
/// <param name="directory">The base of relative paths.</param>
/// <param name="environment">Looks up an environment variable.</param>
/// <param name="files">Remembers the files that are read.</param>
internal sealed partial class ConfigValues(string directory, Func<string, string?> environment, WatchedFiles files)
{
    /// <summary>Runs an action, and reports its validation error at a line.</summary>
    public static T At<T>(YamlValue value, string subject, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception e) when (e is not YamlFileException
            and (ArgumentException or FormatException or IOException or UnauthorizedAccessException or NodeException))
        {
            throw value.Error($"{subject}: {e.Message.TrimEnd('.')}.");
        }
    }

    public string Text(YamlValue value)
    {
        if (!value.IsMap)
        {
            return Reference().Replace(value.Text, match => Variable(value, match.Groups[1].Value));
        }

        return value.Only("env", "file").Entries switch
        {
            [("env", var name)] => Variable(name, name.Text),
            [("file", var path)] => At(path, "file", () => files.Read(FullPath(Text(path))).TrimEnd('\r', '\n')),
            _ => throw value.Error("Give either {env: NAME} or {file: PATH}."),
        };
    }

    public string? Optional(YamlValue map, string key) => map[key] is { } value ? Text(value) : null;

    public string Required(YamlValue map, string key) => Text(map.Required(key));

    /// <summary>Passes the text of a key to a setter, if the key is present.</summary>
    public void Set<T>(YamlValue map, string key, Func<string, T> assign)
    {
        if (map[key] is { } value)
        {
            At(value, key, () => assign(Text(value)));
        }
    }

    public string[] List(YamlValue value) => value.Items.Count > 0
        ? [.. value.Items.Select(Text)]
        : throw value.Error("The list is empty. Add an item, or remove the key.");

    /// <summary>Reads a key prefix, which is empty if the value is absent.</summary>
    public string Prefix(YamlValue? value) => value is null ? "" : YamlText.Prefix(value, Text(value));

    /// <summary>Reads the name of a store or region.</summary>
    public string? Name(YamlValue? value) => value is null ? null : YamlText.Word(value, Text(value));

    public string[] Names(YamlValue list) => [.. list.Items.Zip(List(list), YamlText.Word)];

    public string FullPath(string path) => Path.GetFullPath(SettingText.Path(path), directory);

    /// <summary>Applies the keys that name settings of the tool, in the given order.</summary>
    public void Apply(YamlValue map, IEnumerable<Setting> known, NodeSettings settings)
    {
        foreach (Setting setting in known)
        {
            if (map[KeyOf(setting)] is { } value)
            {
                string text = setting.IsList && value.IsList ? string.Join(',', List(value)) : Text(value);
                At(value, KeyOf(setting), () =>
                {
                    setting.Apply(settings, setting.Form is "FILE" or "PATH" ? FullPath(text) : text);
                    return settings;
                });
                settings.Origins[setting.Option] = $"'{KeyOf(setting)}' in the gateway's file";
            }
        }
    }

    public static string KeyOf(Setting setting) => char.ToLowerInvariant(setting.Name[0]) + setting.Name[1..];

    [GeneratedRegex(@"\$\{([^}]*)\}")]
    private static partial Regex Reference();

    private string Variable(YamlValue at, string name) => environment(name) is { Length: > 0 } text
        ? text
        : throw at.Error($"The environment variable '{name}' is not set, or is empty.");
}
