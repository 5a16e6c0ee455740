using Microsoft.Extensions.Configuration;
using Replication.Grpc;
using Replication.Kv;
using Replication.Parsing;
using Replication.Raft.Quorums;
using Replication.Runtime;

namespace Replication.Cli.Settings;

/// <summary>Reads the keys of <c>AddReplicationNode</c> and <c>AddReplicationClient</c>, with the meaning that they
/// have in an application.</summary>
/// <param name="sourceOf">Names the origin of a path, for messages.</param>
internal sealed class NestedSettings(Func<string, string> sourceOf)
{
    private static readonly string[] ApplicationOnly =
    [
        "StopApplicationOnFault", "CallTimeout", "AttemptTimeout", "ConnectionsPerNode", "DiscoverMembers",
        "LinkedCluster",
    ];

    private static readonly SettingKey[] Keys = [.. NodeSettingKeys.All, .. SettingKey.OfCertificates("")];

    /// <summary>Gets the top-level keys that this class reads.</summary>
    public static string[] Roots { get; } =
        ["ClusterName", "Members", "Host", "Transport", "CertificateFiles", .. ApplicationOnly];

    public static bool IsRoot(string name) => Roots.Contains(name, StringComparer.OrdinalIgnoreCase);

    /// <summary>Reads values whose paths are relative to the section.</summary>
    public Assignment[] Read(IEnumerable<KeyValuePair<string, string?>> values) =>
    [
        .. new ConfigurationBuilder().AddInMemoryCollection(values).Build().GetChildren()
            .ExceptBy(ApplicationOnly, key => key.Key, StringComparer.OrdinalIgnoreCase).SelectMany(Read),
    ];

    /// <summary>Fills in what an application would, if the settings have its <c>Members</c>.</summary>
    public static void ApplyDefaults(NodeSettings settings, IReadOnlyList<Assignment> given)
    {
        if (!Has("Members"))
        {
            return;
        }

        settings.DataDirectory = Has("DataDirectory") ? settings.DataDirectory : "data";
        settings.WaitForBootstrap |= !Has("WaitForBootstrap") && !settings.Join;
        if (!Has("Endpoints"))
        {
            settings.Change.Endpoints = [.. settings.Members.Values.Select(member => member.Address)];
        }

        if (!Has("Listen") && settings.Members.TryGetValue(settings.Host.NodeId.Value, out var self))
        {
            settings.Listen = NodeSettingKeys.ListenAddress(settings.Listen, self.Address);
        }

        bool Has(string name) => given.Any(assignment => assignment.Setting.Name == name);
    }

    private IEnumerable<Assignment> Read(IConfigurationSection key) => key.Path.ToUpperInvariant().Split(':') switch
    {
        ["CLUSTERNAME"] => [Flat("ClusterId", key, ClusterText.ForName(Text(key)))],
        ["MEMBERS"] => Members(key),
        ["HOST", "COMMITRULE"] =>
            [Custom("CommitRule", key, s => s.Host.CommitRule = CopyRuleSection.Read(key) ?? CopyRule.Majority)],
        ["HOST", "GROUPCOMMITRULES"] =>
            [Custom(key.Path, key, s => CopyRuleSection.ReadAll(key, s.Host.GroupCommitRules))],
        ["HOST", "STOREOVERRIDES", _, _] => [Override(key)],
        ["HOST", "STANDBY", "CLUSTERS", _] => [Flat("StandbyClusters", key, $"{key.Key}={List(key)}")],
        ["HOST", "STANDBY", "ARBITER"] => [Flat("StandbyArbiter", key, List(key))],
        ["HOST", "STANDBY", "EXCLUDE"] => [Flat("StandbyExclude", key, List(key))],

        // Only an application can have a custom engine, which uses it.
        ["HOST", "ENGINE", "VERSIONWINDOW"] => [],
        ["TRANSPORT", "LISTEN"] => [Custom(key.Path, key, s =>
            s.Listen = GrpcTransportOptionsBinding.EndPoint(key, s.Listen ?? s.Network.Listen))],
        ["TRANSPORT", "PEERADDRESSES", string node] => [Flat("Peer", key, $"{node}={Text(key)}")],
        ["TRANSPORT", "ADVERTISEDADDRESSES", string node] => [Flat("Advertise", key, $"{node}={Text(key)}")],
        ["TRANSPORT", "ACCESS", "POLICYTEXT"] =>
            [Custom(key.Path, key, s => s.Network.Access.PolicyText = key.Value ?? "")],
        _ => key.GetChildren().SelectMany(Read).Concat(key.Value is null ? [] : [Scalar(key)]),
    };

    private Assignment Scalar(IConfigurationSection key)
    {
        SettingKey known = Array.Find(Keys, k => k.Nested.Equals(key.Path, StringComparison.OrdinalIgnoreCase))
            ?? throw Unknown(key, key.Path, Keys.Select(k => k.Nested));
        return Flat(known.Flat, key, Normalize(known, key));
    }

    // Unlike a flat override, a nested one inherits nothing, and its store may be created later.
    private Assignment Override(IConfigurationSection key)
    {
        IReadOnlyList<SettingKey> keys = NodeSettingKeys.Store;
        SettingKey known = keys.FirstOrDefault(k => k.Flat.Equals(key.Key, StringComparison.OrdinalIgnoreCase))
            ?? throw Unknown(key, key.Key, keys.Select(k => k.Flat));
        string store = key.Path.Split(':')[2];
        return Custom(key.Path, key, settings =>
        {
            settings.Host.StoreOverrides.TryAdd(store, new KeyValueStoreOptions());
            StoreSettings.Set(settings.Host.StoreOverrides[store], known.Flat, Normalize(known, key));
        });
    }

    // Text, as from an environment variable, replaces the list in a file.
    private IEnumerable<Assignment> Members(IConfigurationSection key) => key.Value is { Length: > 0 } list
        ? [Custom("Members", key, settings => settings.Members.Clear()), Flat("Member", key, list.TrimEnd(',', ' '))]
        : [Custom("Members", key, _ => { }), .. key.GetChildren().Select(m => Flat("Member", m, MemberText(m)))];

    private string MemberText(IConfigurationSection member)
    {
        string[] names = ["Address", "Priority", "Region", "IsWitness"];
        if (!member.GetChildren().Any())
        {
            string text = Text(member);
            return text.Contains('=', StringComparison.Ordinal) ? text : $"{member.Key}={text}";
        }

        if (member.GetChildren().ExceptBy(names, key => key.Key, StringComparer.OrdinalIgnoreCase).FirstOrDefault()
            is { } unknown)
        {
            throw Unknown(unknown, unknown.Key, names);
        }

        bool isWitness = member.GetSection("IsWitness") is { Value: not null } flag && Parse(flag, SettingText.Flag);
        return $"{member.Key}={Text(member.GetSection("Address"))},{member["Priority"] ?? "1"}"
            + (member["Region"] is { } region ? $",region={region.Trim()}" : "") + (isWitness ? ",witness" : "");
    }

    private string Normalize(SettingKey known, IConfigurationSection key) =>
        Parse(key, text => known.Normalize(text, isNested: true));

    private string Text(IConfigurationSection key) => Parse(key, text => string.IsNullOrWhiteSpace(text)
        ? throw new FormatException("a single, non-empty value is expected")
        : text.Trim());

    private string List(IConfigurationSection key) => Parse(key, _ => SectionRewriter.ListOf(key));

    private T Parse<T>(IConfigurationSection key, Func<string, T> parse)
    {
        try
        {
            return parse(key.Value ?? "");
        }
        catch (FormatException e)
        {
            throw new NodeException(ExitCode.BadSetting, $"{sourceOf(key.Path)} is \"{key.Value}\": {e.Message}.", e);
        }
    }

    private Assignment Flat(string name, IConfigurationSection key, string value) =>
        new(SettingTable.All.Single(setting => setting.Name == name), value, sourceOf(key.Path));

    private Assignment Custom(string name, IConfigurationSection key, Action<NodeSettings> apply) =>
        new(new Setting(name, "", "", (settings, _) => apply(settings)), key.Value ?? "{...}", sourceOf(key.Path));

    private NodeException Unknown(IConfigurationSection key, string typed, IEnumerable<string> names) =>
        new(ExitCode.BadSetting, $"{sourceOf(key.Path)} is not a setting{Spelling.Hint(typed, names)}; see --help.");
}
