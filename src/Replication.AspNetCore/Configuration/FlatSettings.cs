using Microsoft.Extensions.Configuration;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Storage.Identity;
using static Replication.Parsing.SectionRewriter;

namespace Replication.Configuration;

/// <summary>Rewrites the tool's flat keys, and values with units, as the nested keys of a node's options.</summary>
internal sealed class FlatSettings(IConfiguration section)
{
    // Only the tool has these. An application declares its groups, its logging and its HTTP endpoints in code.
    private static readonly string[] ToolOnly =
    [
        "Stores", "Logs", "Http", "LogLevel", "WaitForBootstrap", "ExitWithInput", "Endpoints", "Token",
        "TokenFile", "Groups", "ChangeTimeout", "Etcd", "EtcdStore", "EtcdAdvertise", "EtcdPasswords",
        "EtcdTokenLifetime", "BackupS3Endpoint", "BackupS3Region", "BackupS3SingleWriter", "HttpAnonymous",
    ];

    private static readonly string[] Lists =
        ["DefaultConsistency", "BackupKeep", "BackupGroups", "StandbyArbiter", "StandbyExclude"];

    private readonly SectionRewriter _copy = new(section);

    private string Scheme => _copy.Get("Transport:CertificateFiles:CertificatePath") is null ? "http" : "https";

    /// <summary>Reads the section into the options.</summary>
    public void Read(ReplicationNodeOptions options)
    {
        options.IgnoredKeys.AddRange(ToolOnly.Select(_copy.Take).Where(key => key.Exists()).Select(key => key.Path));
        _copy.Rewrite(NodeSettingKeys.All.ExceptBy(Lists, key => key.Flat));
        MoveList("BackupKeep", "Host:Backup:Keep");
        MoveList("BackupGroups", "Host:Backup:Groups");
        MoveList("DefaultConsistency", "Host:StoreDefaults:DefaultConsistency");
        Move("ClusterId", "ClusterName", text => $"{SettingText.ClusterId(text)}");
        Move("Listen", "Transport:Listen", text => $"{SettingText.EndPoint(text)}");
        MoveAddresses("Peer", "Transport:PeerAddresses");
        MoveAddresses("Advertise", "Transport:AdvertisedAddresses");
        MoveRules();
        MoveStandby();
        MoveOverrides();
        ClusterMember[] members = [.. PerNode(_copy.Take("Member"), text => SettingText.Member(text, Scheme))];
        IConfigurationSection priorities = _copy.Take("RegionPriorities");

        NodeConfigurationReader.Read(ConfigurationReader.WithValues(section, _copy.Values), options);
        members = [.. options.Members, .. members];
        if (priorities.Exists())
        {
            members = [.. Parse(priorities, _ => SettingText.Priorities(ListOf(priorities))).Rank(members)];
        }

        options.Members.Clear();
        Array.ForEach(members, options.Members.Add);
    }

    // The key holds "1=a,2=b", an array of such texts, or an object by node id.
    private static IEnumerable<T> PerNode<T>(IConfigurationSection key, Func<string, T> parse)
    {
        bool hasIds = key.Value is not null || key["0"] is not null;
        return (key.Value is null ? key.GetChildren() : [key]).SelectMany(entry => Parse(
            entry, text => SettingText.SplitNodes(hasIds ? text : $"{entry.Key}={text}").Select(parse).ToList()));
    }

    private void Move(string flat, string nested, Func<string, string> convert)
    {
        if (_copy.Take(flat) is var key && key.Exists())
        {
            _copy.Set(nested, Parse(key, convert), key);
        }
    }

    private void MoveList(string flat, string nested) =>
        Move(flat, nested, _ => string.Join(',', SettingText.Names(ListOf(section.GetSection(flat)))));

    private void MoveAddresses(string flat, string nested)
    {
        IConfigurationSection key = _copy.Take(flat);
        foreach ((int node, string address) in PerNode(key, SettingText.PerNode))
        {
            _copy.Set($"{nested}:{node}", $"{Parse(key, _ => SettingText.Address(address, Scheme))}", key);
        }
    }

    private void MoveRules()
    {
        MoveList("CommitRule", "Host:CommitRule");
        IConfigurationSection key = _copy.Take("GroupCommitRules");
        foreach (var (group, rule) in Parse(key, _ => SettingText.GroupRules(ListOf(key))))
        {
            _copy.Set($"Host:GroupCommitRules:{group}", rule, key);
        }
    }

    private void MoveStandby()
    {
        const string Nested = "Host:Standby";
        foreach (IConfigurationSection cluster in section.GetSection($"{Nested}:Clusters").GetChildren())
        {
            Join($"{Nested}:Clusters:{cluster.Key}", $"Clusters:{cluster.Key}", Addresses);
        }

        Join($"{Nested}:Arbiter", "Arbiter", Addresses);
        Join("StandbyArbiter", "Arbiter", Addresses);
        Join($"{Nested}:Exclude", "Exclude", Names);
        Join("StandbyExclude", "Exclude", Names);
        IConfigurationSection flat = _copy.Take("StandbyClusters");
        foreach ((string name, string addresses) in Parse(flat, _ => SettingText.Clusters(ListOf(flat), Scheme)))
        {
            _copy.Set($"{Nested}:Clusters:{name}", addresses, flat);
        }

        // An unset variable in a template leaves an empty value.
        void Join(string from, string to, Func<string, string> normalize)
        {
            IConfigurationSection key = _copy.Take(from);
            if (Parse(key, _ => normalize(ListOf(key))) is { Length: > 0 } text)
            {
                _copy.Set($"{Nested}:{to}", text, key);
            }
        }

        string Addresses(string text) => SettingText.Addresses(text, Scheme);

        static string Names(string text) => string.Join(',', SettingText.Items(text));
    }

    private void MoveOverrides()
    {
        const string Nested = "Host:StoreOverrides";
        _copy.Rewrite(
            from store in section.GetSection(Nested).GetChildren()
            from key in NodeSettingKeys.Store
            let path = $"{Nested}:{store.Key}:{key.Flat}"
            select new SettingKey(path, path, key.Type));

        IConfigurationSection flat = _copy.Take("StoreOverrides");
        HashSet<string> stores = [];
        foreach (IConfigurationSection entry in flat.Value is null ? flat.GetChildren().SelectMany(Leaves) : [flat])
        {
            stores.Add(Parse(entry, text => Override(entry, entry == flat
                ? text
                : $"{entry.Path[(flat.Path.Length + 1)..]}={text}")));
        }

        // Unlike a nested override, a flat one inherits the defaults.
        foreach ((string store, SettingKey key) in stores.SelectMany(_ => NodeSettingKeys.Store, ValueTuple.Create))
        {
            if (_copy.Get($"{Nested}:{store}:{key.Flat}") is null && _copy.Get(key.Nested) is { } inherited)
            {
                _copy.Set($"{Nested}:{store}:{key.Flat}", inherited, flat);
            }
        }

        static IEnumerable<IConfigurationSection> Leaves(IConfigurationSection store) =>
            store.Value is null ? store.GetChildren() : [store];
    }

    // Returns the name of the store.
    private string Override(IConfigurationSection entry, string text)
    {
        (string store, string name, string value) = SettingText.StoreOverride(text);
        string plain = name.Replace("-", "", StringComparison.Ordinal);
        IReadOnlyList<SettingKey> keys = NodeSettingKeys.Store;
        SettingKey key = keys.FirstOrDefault(known => known.Flat.Equals(plain, StringComparison.OrdinalIgnoreCase))
            ?? throw new FormatException($"'{name}' is not one of {string.Join(", ", keys.Select(k => k.Flat))}");
        _copy.Set($"Host:StoreOverrides:{store}:{key.Flat}", key.Normalize(value, isNested: false), entry);
        return store;
    }
}
