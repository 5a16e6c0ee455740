using Replication.Access.Yaml;
using Replication.Cli.Commands;
using Replication.Cli.Settings;
using Replication.Federation;
using Replication.Federation.PostgreSql;
using Replication.Federation.Redis;
using Replication.Federation.Sqlite;
using Replication.Parsing;

namespace Replication.Cli.Gateway;

/// <summary>Creates the sources of a gateway file, and owns their cluster clients.</summary>
internal sealed class SourceFactory(ConfigValues values) : IDisposable
{
    // Below the 2 s after which a client abandons an attempt, so that it gets the failover or the error.
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(1.5);

    private static readonly string[] Common =
        ["type", "region", "timeout", "maxConcurrency", "maxQueue", "breakDuration"];

    private static readonly string[] Sql = [.. Common, "table", "keyColumn", "keyType", "valueColumn"];

    // Endpoints come last, because certificates decide the scheme of an address that has none.
    private static readonly Setting[] ClientSettings =
    [
        .. SettingTable.All.Where(setting => ClientContext.SettingNames.Contains(setting.Name))
            .OrderBy(setting => setting.Name == "Endpoints"),
    ];

    private static readonly string[] ClusterKeys = [.. Common, "store", .. ClientSettings.Select(ConfigValues.KeyOf)];

    private readonly Dictionary<string, ClusterConnection> _clusters = [];

    /// <summary>The values of <c>type</c>, in the order of creation: a cache needs its cluster.</summary>
    private enum SourceType
    {
        Cluster,
        Standby,
        PostgreSql,
        Redis,
        Sqlite,
        Cache,
    }

    public void AddAll(YamlValue sources, FederationOptions federation, bool hasPolicy)
    {
        foreach ((string name, YamlValue map) in sources.Entries.OrderBy(entry => TypeOf(entry.Value)))
        {
            SourceOptions options = ConfigValues.At(map, $"Source '{name}'", () =>
                federation.AddSource(name, region: values.Name(map["region"]), source: Create(name, map)));
            bool isAllowed = !hasPolicy || TypeOf(map) != SourceType.Cache;
            values.Set(map, "bypassOwnerPolicy", text => isAllowed |= SettingText.Flag(text));
            if (!isAllowed)
            {
                throw map.Error($"Cache '{name}' would bypass its cluster's rules and masks for each caller. Repeat "
                    + "them in the gateway's policy, and add 'bypassOwnerPolicy: true'.");
            }

            options.Timeout = DefaultTimeout;
            values.Set(map, "timeout", text => options.Timeout = Quantities.Duration(text));
            values.Set(map, "breakDuration", text => options.BreakDuration = Quantities.Duration(text));
            values.Set(map, "maxConcurrency", text => options.MaxConcurrency = Quantities.Count(text));
            values.Set(map, "maxQueue", text => options.MaxQueue = Quantities.Count(text));
        }
    }

    public ClusterConnection ClusterOf(YamlValue name) =>
        _clusters.TryGetValue(values.Text(name), out var cluster)
            ? cluster
            : throw name.Error($"'{values.Text(name)}' is not a source of type cluster or standby.");

    public void Dispose()
    {
        foreach (ClusterConnection cluster in _clusters.Values)
        {
            cluster.Dispose();
        }

        _clusters.Clear();
    }

    private SourceType TypeOf(YamlValue map) => values.Required(map, "type").ToUpperInvariant() switch
    {
        "CLUSTER" => SourceType.Cluster,
        "STANDBY" => SourceType.Standby,
        "POSTGRESQL" or "POSTGRES" => SourceType.PostgreSql,
        "REDIS" => SourceType.Redis,
        "SQLITE" => SourceType.Sqlite,
        "CACHE" => SourceType.Cache,
        _ => throw map.Required("type").Error($"Unknown source type '{values.Required(map, "type")}'. Use cluster, "
            + "standby, cache, postgresql, redis or sqlite."),
    };

    private IFederatedSource Create(string name, YamlValue map) => TypeOf(map) switch
    {
        SourceType.Cache =>
            Cache(map.Only([.. Common.Except(["region"]), "of", "prefix", "maxBytes", "bypassOwnerPolicy"])),
        SourceType.PostgreSql =>
            PostgreSql(map.Only([.. Sql, "connectionString", "schema", "standby", "primaryConnectionString"])),
        SourceType.Redis => Redis(map.Only(
        [
            .. Common, "connectionString", "keyPrefix", "index", "maxScanKeys", "replica", "primaryConnectionString",
            "hashesAsJson", "skipOtherTypes",
        ])),
        SourceType.Sqlite => new SqliteSource(WithTable(
            map.Only([.. Sql, "path"]),
            new SqliteSourceOptions { Path = values.FullPath(values.Required(map, "path")) })),
        SourceType.Standby => Cluster(name, map.Only(ClusterKeys)),
        _ => Cluster(name, map.Only([.. ClusterKeys, "linkedCluster"])),
    };

    private ClusterSource Cluster(string name, YamlValue map)
    {
        _ = map.Required("endpoints");
        NodeSettings settings = new();
        values.Apply(map, ClientSettings, settings);

        // The client gives up just before the source's timeout, because its error names the cause.
        TimeSpan timeout = DefaultTimeout;
        values.Set(map, "timeout", text => timeout = Quantities.Duration(text));
        double milliseconds = Math.Clamp(timeout.TotalMilliseconds * 0.9, 10, 600_000);
        string group = values.Optional(map, "store") ?? "kv";
        ReplicationClientOptions first = ClientContext.OptionsOf(settings, TimeSpan.FromMilliseconds(milliseconds));
        ReplicationClientOptions? second = null;
        if (map["linkedCluster"]?.Only("endpoints", "clusterId") is { } linked)
        {
            // The two clusters share all other settings.
            _ = linked.Required("endpoints");
            NodeSettings other = new();
            values.Apply(map, ClientSettings.Where(each => each.Name is not ("Endpoints" or "ClusterId")), other);
            values.Apply(linked, ClientSettings, other);
            second = ClientContext.OptionsOf(other, first.CallTimeout);
        }

        _clusters.Add(name, new(group, first, second));
        return new(_clusters[name], isStandby: TypeOf(map) == SourceType.Standby);
    }

    private WatchCache Cache(YamlValue map)
    {
        ClusterConnection cluster = ClusterOf(map.Required("of"));
        long maxBytes = WatchCache.DefaultMaxBytes;
        values.Set(map, "maxBytes", text => maxBytes = Quantities.Size(text));
        string prefix = values.Prefix(map["prefix"]);
        return new(
            prefix, maxBytes, null,
            async token => WatchCache.PartitionsOf(await cluster.FindPartitionsAsync(token), prefix));
    }

    private PostgreSqlSource PostgreSql(YamlValue map)
    {
        PostgreSqlSourceOptions options = new()
        {
            ConnectionString = values.Required(map, "connectionString"),
            Schema = values.Optional(map, "schema"),
            PrimaryConnectionString = values.Optional(map, "primaryConnectionString"),
        };
        values.Set(map, "standby", text => options.Standby = SettingText.Flag(text));
        return new(WithTable(map, options));
    }

    private RedisSource Redis(YamlValue map)
    {
        RedisSourceOptions options = new()
        {
            ConnectionString = values.Required(map, "connectionString"),
            KeyPrefix = values.Prefix(map["keyPrefix"]),
            Index = values.Optional(map, "index"),
            PrimaryConnectionString = values.Optional(map, "primaryConnectionString"),
        };
        values.Set(map, "maxScanKeys", text => options.MaxScanKeys = Quantities.Count(text));
        values.Set(map, "replica", text => options.Replica = SettingText.Flag(text));
        values.Set(map, "hashesAsJson", text => options.HashesAsJson = SettingText.Flag(text));
        values.Set(map, "skipOtherTypes", text => options.SkipOtherTypes = SettingText.Flag(text));
        return new(options);
    }

    private T WithTable<T>(YamlValue map, T options)
        where T : SqlSourceOptions
    {
        options.Table = values.Required(map, "table");
        options.KeyColumn = values.Required(map, "keyColumn");
        options.ValueColumn = values.Optional(map, "valueColumn");
        values.Set(map, "keyType", text => options.KeyType = SettingText.Name<SqlKeyType>(text));
        return options;
    }
}
