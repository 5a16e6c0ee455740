using Replication.Access.Yaml;
using Replication.Cli.Commands;
using Replication.Cli.Settings;
using Replication.Federation;
using Replication.Federation.PostgreSql;
using Replication.Federation.Redis;
using Replication.Federation.Sqlite;
using Replication.Grpc;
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

    private readonly Dictionary<string, (ReplicationClient Client, string Store)> _clusters = [];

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
            values.Set(map, "timeout", text => options.Timeout = InputWarnings.Duration("timeout", text));
            values.Set(
                map, "breakDuration", text => options.BreakDuration = InputWarnings.Duration("breakDuration", text));
            values.Set(map, "maxConcurrency", text => options.MaxConcurrency = Quantities.Count(text));
            values.Set(map, "maxQueue", text => options.MaxQueue = Quantities.Count(text));
        }
    }

    public (ReplicationClient Client, string Store) ClusterOf(YamlValue name) =>
        _clusters.TryGetValue(values.Text(name), out var cluster)
            ? cluster
            : throw name.Error($"'{values.Text(name)}' is not a source of type cluster or standby.");

    public async Task<bool> IsPartitionedAsync(string source, CancellationToken token) =>
        _clusters.TryGetValue(source, out var cluster)
        && await cluster.Client.GetPartitionCountAsync(cluster.Store, token) is not null;

    public void Dispose()
    {
        foreach ((ReplicationClient client, _) in _clusters.Values)
        {
            client.Dispose();
        }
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
        SourceType.PostgreSql => PostgreSql(map.Only([.. Sql, "connectionString", "schema", "standby"])),
        SourceType.Redis => Redis(map.Only(
        [
            .. Common, "connectionString", "keyPrefix", "index", "maxScanKeys", "replica", "primaryConnectionString",
            "hashesAsJson", "skipOtherTypes",
        ])),
        SourceType.Sqlite => new SqliteSource(WithTable(
            map.Only([.. Sql, "path"]),
            new SqliteSourceOptions { Path = values.FullPath(values.Required(map, "path")) })),
        _ => Cluster(name, map.Only([.. Common, "store", .. ClientSettings.Select(ConfigValues.KeyOf)])),
    };

    private StoreSource Cluster(string name, YamlValue map)
    {
        _ = map.Required("endpoints");
        NodeSettings settings = new();
        values.Apply(map, ClientSettings, settings);

        // The client gives up just before the source's timeout, because its error names the cause.
        TimeSpan timeout = DefaultTimeout;
        values.Set(map, "timeout", text => timeout = InputWarnings.Duration("timeout", text));
        double milliseconds = Math.Clamp(timeout.TotalMilliseconds * 0.9, 10, 600_000);
        string group = values.Optional(map, "store") ?? "kv";
        ReplicationClient client = new(ClientContext.OptionsOf(settings, TimeSpan.FromMilliseconds(milliseconds)));
        _clusters.Add(name, (client, group));
        RemoteKeyValueStore store = client.KeyValueStore(group);
        return TypeOf(map) == SourceType.Standby
            ? StoreSource.Standby(store, store.OnBehalfOf)
            : StoreSource.Primary(store, store.OnBehalfOf);
    }

    private WatchCache Cache(YamlValue map)
    {
        (ReplicationClient client, string store) = ClusterOf(map.Required("of"));
        long maxBytes = WatchCache.DefaultMaxBytes;
        values.Set(map, "maxBytes", text => maxBytes = Quantities.Size(text));
        return new(client.KeyValueStore(store), values.Prefix(map["prefix"]), maxBytes);
    }

    private PostgreSqlSource PostgreSql(YamlValue map)
    {
        PostgreSqlSourceOptions options = new()
        {
            ConnectionString = values.Required(map, "connectionString"),
            Schema = values.Optional(map, "schema"),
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
