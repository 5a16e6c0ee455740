using System.Collections;
using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Replication.Grpc.Founding;
using Replication.Primitives;
using Replication.Settings;
using Assignment = Replication.Settings.Assignment<Replication.Cli.Settings.NodeSettings>;

namespace Replication.Cli.Settings;

/// <summary>Reads settings; what comes later wins: <c>--config FILE</c>, <c>REPLICATION__NAME</c> in the environment,
/// the command line.</summary>
internal static class SettingSources
{
    private const string Section = "Replication";
    private const string Variable = "REPLICATION";

    private static readonly ConditionalWeakTable<ParseResult, NodeSettings> Results = [];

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

        string[] files = [.. parsed.ValuesOf(SettingOptions.Config)];
        NodeSettings settings = Apply(
            parsed, [.. files.SelectMany(FromFile), .. FromEnvironment(environment), .. FromCommandLine(parsed)]);

        // Whoever uses a file adds a missing setting there.
        foreach (Setting setting in files is [] ? [] : SettingTable.All)
        {
            settings.Origins.TryAdd(setting.Option, $"{Section}:{setting.Name} ({setting.Option})");
        }

        return settings;
    }

    /// <summary>Reads the command line alone.</summary>
    public static NodeSettings ReadCommandLine(ParseResult parsed) => Apply(parsed, [.. FromCommandLine(parsed)]);

    /// <summary>Gets the <see cref="NodeSettings.Origins"/> of the settings that a command has read.</summary>
    public static IReadOnlyDictionary<string, string> OriginsOf(ParseResult? parsed) =>
        parsed is not null && Results.TryGetValue(parsed, out NodeSettings? settings) ? settings.Origins : [];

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
            return SettingTable.Keys.Collect(SettingKey.Of(root.GetSection(Section), ToolSource.File(path)));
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
            : keys.Intersect(SettingTable.All.Select(setting => setting.Name), StringComparer.OrdinalIgnoreCase)
                .FirstOrDefault() is { } stray ? $"\"{stray}\" is outside the section"
            : root.GetSection(Section).AsEnumerable().FirstOrDefault(pair => pair.Value?.Contains('\uFFFD') == true).Key
                is { } garbled ? $"{garbled} is not valid UTF-8"
            : null;
        if (problem is not null)
        {
            throw new NodeException(ExitCode.BadSetting,
                $$"""{{path}}: {{problem}}. Expected UTF-8 JSON such as { "{{Section}}": { "NodeId": 1 } }.""");
        }
    }

    private static Assignment[] FromEnvironment(IDictionary environment)
    {
        IConfigurationRoot root = new ConfigurationBuilder().AddInMemoryCollection().Build();
        foreach (string name in environment.Keys.Cast<string>()
            .Where(name => name.StartsWith($"{Variable}__", StringComparison.OrdinalIgnoreCase)))
        {
            root[name.Replace("__", ":", StringComparison.Ordinal)] = (string?)environment[name] ?? "";
        }

        return SettingTable.Keys.Collect(SettingKey.Of(root.GetSection(Variable), ToolSource.Environment));
    }

    private static IEnumerable<Assignment> FromCommandLine(ParseResult parsed) =>
        from setting in SettingTable.All
        let flag = setting.Option
        from value in parsed.ValuesOf(flag)
        select new Assignment(setting, new(flag, value, [], ToolSource.Flags), IsFlat: true);

    private static NodeSettings Apply(ParseResult parsed, Assignment[] assignments)
    {
        NodeSettings settings = new();
        assignments = Array.FindAll(assignments, assignment => assignment.Key.Exists);
        SettingReader.Apply(assignments, settings);
        if (Array.Exists(assignments, assignment => assignment.Setting.Path == "Members"))
        {
            ActAsApplication(settings, assignments);
        }

        foreach ((Setting setting, SettingKey key, _) in assignments)
        {
            settings.Origins[setting.Option] = ((ToolSource)key.Source).NameOf(key);
        }

        Results.AddOrUpdate(parsed, settings);
        return settings;
    }

    // Fills in what an application with the same file would.
    private static void ActAsApplication(NodeSettings settings, Assignment[] given)
    {
        settings.DataDirectory = Has("DataDirectory") ? settings.DataDirectory : "data";
        settings.WaitForBootstrap |= !Has("WaitForBootstrap") && !settings.Join;
        if (!Has("Endpoints"))
        {
            settings.Change.Endpoints = [.. settings.Members.Values.Select(member => member.Address)];
        }

        // Under the flat name, port 0 takes a free port instead of the member's.
        if (!Array.Exists(given, assignment => assignment is { Setting.Name: "Listen", IsFlat: true })
            && settings.Members.TryGetValue(settings.Host.NodeId.Value, out var self))
        {
            settings.Listen = SharedSettings.ListenAddress(settings.Listen, self.Address);
        }

        bool Has(string name) => Array.Exists(given, assignment => assignment.Setting.Name == name);
    }
}
