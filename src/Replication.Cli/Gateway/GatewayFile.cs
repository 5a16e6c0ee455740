using System.CommandLine;
using Replication.Access;
using Replication.Access.Yaml;
using Replication.Cli.Settings;
using Replication.Federation;
using Replication.Parsing;

namespace Replication.Cli.Gateway;

/// <summary>A gateway's YAML file: its settings, sources and mounts. It owns the sources' cluster clients.</summary>
internal sealed class GatewayFile : IDisposable
{
    /// <summary>The tool's settings that apply to a gateway. Each is also a top-level key.</summary>
    public static readonly string[] SettingNames =
    [
        "Listen", "Certificate", "CertificateKey", "CertificatePasswordFile", "CertificatePassword", "Authority",
        "RequireClientCertificate", "AllowPlaintextBeyondLoopback", "MaxClientConnections", "Policy", "TokenIssuer",
        "TokenAudience", "TokenKeys", "TokenAuthority", "LogLevel", "Http", "HttpAnonymous",
    ];

    private readonly ConfigValues _values;
    private readonly SourceFactory _sources;

    // The top-level keys that only a start applies.
    private readonly Dictionary<string, string?> _fixed;

    /// <summary>Reads a file, without contacting a source.</summary>
    /// <param name="path">The file.</param>
    /// <param name="environment">Looks up an environment variable.</param>
    /// <param name="settings">The settings from the command line.</param>
    /// <param name="isSet">Tells whether the command line has set a setting, which overrides the file.</param>
    /// <param name="files">Remembers the files that are read, also if one is invalid.</param>
    /// <exception cref="YamlFileException">The file is unreadable or invalid.</exception>
    public GatewayFile(
        string path, Func<string, string?> environment, NodeSettings settings, Predicate<Setting> isSet,
        WatchedFiles? files = null)
    {
        files ??= new();
        files.Add(path);
        YamlValue root = YamlValue.Load(path);
        ConfigValues values = new(Path.GetDirectoryName(Path.GetFullPath(path))!, environment, files);
        (_values, _sources, Settings) = (values, new(values), settings);
        Setting[] known = [.. SettingTable.All.Where(setting => SettingNames.Contains(setting.Name))];
        root.Only(
        [
            "version", "store", "region", "hedgeBudget", "sources", "mounts", "audit",
            .. known.Select(ConfigValues.KeyOf),
        ]);
        if (root["version"] is { Text: not "1" } version)
        {
            throw version.Error($"Version '{version.Text}' is not supported. This release reads version 1.");
        }

        values.Apply(root, known.Where(setting => !isSet(setting)), settings);
        Federation.Store = values.Name(root["store"]) ?? Federation.Store;
        Federation.Region = values.Name(root["region"]);
        values.Set(root, "hedgeBudget", text => Federation.HedgeBudget = Quantities.Ratio(text));
        try
        {
            _sources.AddAll(root.Required("sources"), Federation, settings.Network.Access.PolicyFile is not null);
            AddMounts(root.Required("mounts"));
            if (root["audit"]?.Only("source", "log") is { } audit)
            {
                RequirePolicy(audit, "An audit log");
                AuditLog = ConfigValues.At(audit, "audit", () =>
                    _sources.ClusterOf(audit.Required("source")).Log(values.Required(audit, "log")));
            }
        }
        catch
        {
            Federation.DisposeUnusedSources();
            Dispose();
            throw;
        }

        Warnings = root.Warnings;
        _fixed = root.Entries.Where(entry => entry.Key is not ("version" or "hedgeBudget" or "sources" or "mounts"))
            .ToDictionary(entry => entry.Key, string? (entry) => TextOf(entry.Value));
        (_fixed["store"], _fixed["region"]) = (Federation.Store, Federation.Region);
    }

    public NodeSettings Settings { get; }

    public FederationOptions Federation { get; } = new();

    public IReadOnlyList<string> Warnings { get; }

    public IReplicatedLog? AuditLog { get; }

    public static GatewayFile Load(string path, ParseResult parsed, WatchedFiles? files = null) => new(
        path, Environment.GetEnvironmentVariable, SettingSources.ReadCommandLine(parsed),
        setting => parsed.ValuesOf(setting.Option).Any(), files);

    /// <summary>Lists the keys that differ from another version of the file, and that a reload cannot apply.</summary>
    public IEnumerable<string> FixedKeysChangedFrom(GatewayFile other) => _fixed.Keys.Union(other._fixed.Keys)
        .Where(key => _fixed.GetValueOrDefault(key) != other._fixed.GetValueOrDefault(key));

    public void Dispose() => _sources.Dispose();

    private static string TextOf(YamlValue value) =>
        value.IsMap ? string.Join('\n', value.Entries.Select(entry => $"{entry.Key}: {TextOf(entry.Value)}").Order())
        : value.IsList ? string.Join('\n', value.Items.Select(TextOf))
        : value.Text;

    private void AddMounts(YamlValue mounts)
    {
        foreach (YamlValue map in mounts.Items.Count > 0 ? mounts.Items : throw mounts.Error("Add at least one mount."))
        {
            map.Only("prefix", "sources", "sourcePrefix", "consistency", "required", "union", "placement", "egress");
            YamlValue sources = map.Required("sources");
            string prefix = _values.Prefix(map.Required("prefix"));
            MountOptions mount =
                ConfigValues.At(sources, "sources", () => Federation.Mount(prefix, _values.List(sources)));
            mount.SourcePrefix = _values.Prefix(map["sourcePrefix"]);
            _values.Set(map, "required", text => mount.Required = SettingText.Flag(text));
            _values.Set(map, "union", text => mount.Union = SettingText.Flag(text));
            if (map["consistency"] is { } levels)
            {
                string text = levels.IsList ? string.Join(',', _values.List(levels)) : _values.Text(levels);
                mount.Consistency = ConfigValues.At(levels, "consistency", () => ReadConsistency.Parse(text));
            }

            mount.Placement.UnionWith(map["placement"] is { } placement ? _values.Names(placement) : []);
            if (map["egress"] is { } egress)
            {
                RequirePolicy(egress, "An egress rule");
                mount.Egress.UnionWith(_values.Names(egress));
            }

            if (mount.FindConflict(Federation.Mounts) is { } conflict)
            {
                throw map.Error(conflict);
            }
        }
    }

    private void RequirePolicy(YamlValue at, string subject)
    {
        if (Settings.Network.Access.PolicyFile is null)
        {
            throw at.Error($"{subject} needs identified callers. Add 'policy: FILE'.");
        }
    }
}
