using System.Collections;
using System.CommandLine;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Settings;

/// <summary>Reads settings; what comes later wins: <c>--config FILE</c>, <c>REPLICATION__NAME</c> in the environment,
/// the command line.</summary>
internal static class SettingSources
{
    private const string Section = "Replication";
    private const string EnvironmentPrefix = "REPLICATION__";

    // A client command must not take over the identity of a service whose environment it shares.
    private static readonly string[] ServiceKeys =
        ["ClusterName", "Members", "StopApplicationOnFault", "Host", "Transport"];

    /// <summary>Reads the settings of a client command, which may run in the environment of a service.</summary>
    public static NodeSettings ReadForClient(ParseResult parsed, IDictionary? environment = null)
    {
        environment ??= Environment.GetEnvironmentVariables();
        Dictionary<string, object?> own = environment.Keys.Cast<string>()
            .Where(name => name.Split(["__", ":"], StringSplitOptions.None) is [_, string key, ..]
                && !ServiceKeys.Contains(key, StringComparer.OrdinalIgnoreCase))
            .ToDictionary(name => name, name => environment[name]);
        return Read(parsed, own, AppContext.BaseDirectory);
    }

    public static NodeSettings Read(ParseResult parsed) =>
        Read(parsed, Environment.GetEnvironmentVariables(), AppContext.BaseDirectory);

    public static NodeSettings Read(ParseResult parsed, IDictionary environment, string programDirectory)
    {
        // Ignoring the file could leave a node without its certificates or its policy.
        string unread = Path.Combine(programDirectory, "kvnode.json");
        if (File.Exists(unread))
        {
            throw new NodeException(
                ExitCode.BadSetting, $"{unread} is no longer read. Rename it and pass it with --config, or delete it.");
        }

        return Apply(
        [
            .. parsed.ValuesOf(SettingOptions.Config).SelectMany(FromFile),
            .. FromEnvironment(environment),
            .. FromCommandLine(parsed),
        ]);
    }

    /// <summary>Reads the command line alone.</summary>
    public static NodeSettings ReadCommandLine(ParseResult parsed) => Apply([.. FromCommandLine(parsed)]);

    private static Assignment[] FromFile(string path)
    {
        if (!File.Exists(path))
        {
            throw new NodeException(ExitCode.BadSetting, $"--config {path}: there is no such file.");
        }

        try
        {
            // Not AddJsonFile: its file provider treats a hidden file, such as .node.json, as missing.
            byte[] json = Encoding.UTF8.GetBytes(BoundedInput.ReadText(path));
            CheckSize(json);
            using MemoryStream file = new(json);
            IConfigurationRoot root = new ConfigurationBuilder().AddJsonStream(file).Build();
            CheckSection(root, path);
            return FromEntries(
                key => $"{path}: {Section}:{key}",
                from pair in root.GetSection(Section).AsEnumerable(makePathsRelative: true)
                where pair.Key.Length > 0 && pair.Value is not null
                select new Entry(pair.Key.Split(':'), pair.Value!, $"{path}: {Section}:{pair.Key}"));
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException or IOException
            or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"{path} can't be read: {e.GetBaseException().Message}", e);
        }
    }

    // Each value gets a key with the names of all its parents, and listing them takes quadratic time.
    private static void CheckSize(ReadOnlySpan<byte> json)
    {
        const int MaxTokens = 10_000, MaxNameBytes = 256;
        Utf8JsonReader reader = new(
            json, new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, MaxDepth = 16 });
        for (int tokens = 0; reader.Read(); tokens++)
        {
            if (tokens == MaxTokens)
            {
                throw new FormatException($"It has more than {MaxTokens} names and values.");
            }

            if (reader.TokenType == JsonTokenType.PropertyName && reader.ValueSpan.Length > MaxNameBytes)
            {
                throw new FormatException($"The name '{Excerpt.Of(reader.ValueSpan)}' exceeds {MaxNameBytes} bytes.");
            }
        }
    }

    private static void CheckSection(IConfigurationRoot root, string path)
    {
        string[] keys = [.. root.GetChildren().Select(child => child.Key)];
        bool hasSection = keys.Contains(Section, StringComparer.OrdinalIgnoreCase);
        string? problem =
            !hasSection ? $"the section \"{Section}\" is missing (top-level keys: [{string.Join(", ", keys)}])"
            : root[Section] is { Length: > 0 } ? $"\"{Section}\" is not an object"
            : keys.FirstOrDefault(key => Find(key) is not null) is { } stray ? $"\"{stray}\" is outside the section"
            : root.GetSection(Section).AsEnumerable().FirstOrDefault(pair => pair.Value?.Contains('\uFFFD') == true).Key
                is { } garbled ? $"{garbled} is not valid UTF-8"
            : null;
        if (problem is not null)
        {
            throw new NodeException(ExitCode.BadSetting,
                $$"""{{path}}: {{problem}}. Expected UTF-8 JSON such as { "{{Section}}": { "NodeId": 1 } }.""");
        }
    }

    private static Setting? Find(string name) =>
        SettingTable.All.FirstOrDefault(setting => setting.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    private static Assignment[] FromEnvironment(IDictionary environment) => FromEntries(
        key => EnvironmentPrefix + key.Replace(":", "__", StringComparison.Ordinal),
        from name in environment.Keys.Cast<string>()
        where name.StartsWith(EnvironmentPrefix, StringComparison.OrdinalIgnoreCase)
        let key = name[EnvironmentPrefix.Length..].Replace("__", ":", StringComparison.Ordinal)
        select new Entry(key.Split(':'), (string?)environment[name] ?? "", name));

    private static IEnumerable<Assignment> FromCommandLine(ParseResult parsed) =>
        from setting in SettingTable.All
        from value in parsed.ValuesOf(setting.Option)
        select new Assignment(setting, value, setting.Option);

    private static Assignment[] FromEntries(Func<string, string> sourceOf, IEnumerable<Entry> entries)
    {
        ILookup<bool, Entry> isNested = entries.ToLookup(entry => NestedSettings.IsRoot(entry.Key[0]));
        Assignment[] flat = FromFlatEntries(isNested[false]);
        Assignment[] nested = new NestedSettings(sourceOf).Read(
            isNested[true].Select(entry => KeyValuePair.Create(string.Join(':', entry.Key), (string?)entry.Value)));
        foreach (Assignment first in flat.Where(assignment => !assignment.Setting.IsPerNode))
        {
            if (Array.Find(nested, other => other.Setting.Name == first.Setting.Name) is { } second)
            {
                throw new NodeException(
                    ExitCode.BadSetting, $"{first.Source} and {second.Source} are the same setting. Remove one.");
            }
        }

        return [.. nested, .. flat];
    }

    private static Assignment[] FromFlatEntries(IEnumerable<Entry> entries) =>
    [
        .. entries.OrderBy(entry => string.Join(':', entry.Key), ConfigurationKeyComparer.Instance)
            .GroupBy(entry => entry.Key[0], StringComparer.OrdinalIgnoreCase)
            .SelectMany(group => FromEntriesOfOneSetting([.. group])),
    ];

    private static IEnumerable<Assignment> FromEntriesOfOneSetting(Entry[] entries)
    {
        Entry first = entries[0];
        Setting setting = Find(first.Key[0]) ?? throw new NodeException(ExitCode.BadSetting,
            $"{first.Source} is not a setting"
            + Spelling.Hint(first.Key[0], [.. SettingTable.All.Select(known => known.Name), .. NestedSettings.Roots])
            + "; see --help.");

        // Array indexes start at 0 and node ids at 1.
        bool isArray = first.Key is [_, "0"]
            && entries.All(entry => entry.Key is [_, string index] && index.All(char.IsAsciiDigit));
        if (isArray && setting.IsList)
        {
            return [new(setting, string.Join(',', entries.Select(entry => entry.Value)), first.Source)];
        }

        string form = setting.IsPerNode ? "one string per node id"
            : setting.Name == StoreSettings.Overrides ? "an object of settings per store"
            : setting.IsList ? "either one string or an array of strings"
            : "a single value, not an array or an object";
        return entries.Select(entry => new Assignment(setting, ValueOf(entry), entry.Source));

        string ValueOf(Entry entry) => entry.Key switch
        {
            [_] => entry.Value,
            [_, string node] when setting.IsPerNode => isArray ? entry.Value : $"{node}={entry.Value}",
            [_, string store, string name] when setting.Name == StoreSettings.Overrides =>
                $"{store}:{name}={entry.Value}",
            _ => throw new NodeException(
                ExitCode.BadSetting, $"{entry.Source} is not a setting: {setting.Name} takes {form}; see --help."),
        };
    }

    private static NodeSettings Apply(Assignment[] assignments)
    {
        NodeSettings settings = new();

        // Certificates come first, because they decide the scheme of an address that has none. So does the timing
        // preset, which single settings override. The sort is stable.
        foreach ((Setting setting, string value, string source) in
            assignments.OrderBy(a => a.Setting.Name is not ("Certificate" or "Authority" or "Timing"))
                .ThenBy(a => a.Setting.Name == StoreSettings.Overrides))
        {
            try
            {
                foreach (string part in setting.IsPerNode ? SettingText.SplitNodes(value) : [value])
                {
                    setting.Apply(settings, part);
                }
            }
            catch (Exception e) when (e is FormatException or InvalidOperationException)
            {
                throw new NodeException(ExitCode.BadSetting, $"{source} is \"{value}\": {e.Message.TrimEnd('.')}.", e);
            }
        }

        NestedSettings.ApplyDefaults(settings, assignments);
        return settings;
    }

    private sealed record Entry(string[] Key, string Value, string Source);
}
