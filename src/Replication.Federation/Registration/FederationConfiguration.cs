using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Replication.Kv;
using Replication.Parsing;

namespace Replication.Federation.Registration;

/// <summary>Reads sources and mounts from configuration. The keys are those of a gateway's file.</summary>
internal sealed class FederationConfiguration(IConfiguration root)
{
    public static readonly string[] SourceKeys =
        ["Type", "Region", "Timeout", "MaxConcurrency", "MaxQueue", "BreakDuration"];

    /// <summary>Gets the types that the application adds.</summary>
    public Dictionary<string, Func<IServiceProvider, IConfigurationSection, IFederatedSource>> Types { get; } =
        new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Gets the sources that the application creates, by name.</summary>
    public Dictionary<string, Func<IServiceProvider, IFederatedSource>> Sources { get; } =
        new(StringComparer.OrdinalIgnoreCase);

    public void Read(IServiceProvider provider, FederationOptions options)
    {
        root.Only("Store", "Region", "HedgeBudget", "Sources", "Mounts");
        root.Set("Store", text => options.Store = text);
        root.Set("Region", text => options.Region = text);
        root.Set("HedgeBudget", text => options.HedgeBudget = Quantities.Ratio(text));
        IConfigurationSection sources = root.GetSection("Sources");
        foreach (string name in Sources.Keys.Union(sources.GetChildren().Select(each => each.Key), Sources.Comparer))
        {
            IConfigurationSection section = sources.GetSection(name);
            SourceOptions source =
                section.At(() => options.AddSource(name, Create(provider, section), section["Region"]));
            section.Set("Timeout", text => source.Timeout = Quantities.Duration(text));
            section.Set("BreakDuration", text => source.BreakDuration = Quantities.Duration(text));
            section.Set("MaxConcurrency", text => source.MaxConcurrency = Quantities.Count(text));
            section.Set("MaxQueue", text => source.MaxQueue = Quantities.Count(text));
        }

        foreach (IConfigurationSection section in root.GetSection("Mounts").GetChildren())
        {
            AddMount(section, options);
        }
    }

    private static void AddMount(IConfigurationSection section, FederationOptions options)
    {
        section.Only("Prefix", "Sources", "SourcePrefix", "Consistency", "Required", "Union", "Placement", "Egress");

        // Configuration keys ignore case, so the names of sources do too.
        IEnumerable<string> names = section.List("Sources").Select(name => options.Sources.Keys
            .FirstOrDefault(known => known.Equals(name, StringComparison.OrdinalIgnoreCase), name));
        MountOptions mount = section.At(() => options.Mount(section.Required("Prefix"), names));
        section.Set("SourcePrefix", text => mount.SourcePrefix = text);
        section.Set("Required", text => mount.Required = bool.Parse(text));
        section.Set("Union", text => mount.Union = bool.Parse(text));
        if (section.List("Consistency") is [_, ..] levels)
        {
            mount.Consistency =
                section.GetSection("Consistency").At(() => ReadConsistency.Parse(string.Join(',', levels)));
        }

        mount.Placement.UnionWith(section.List("Placement"));
        mount.Egress.UnionWith(section.List("Egress"));
    }

    private static PartitionedStore StoreOf(IServiceProvider provider, IConfigurationSection source)
    {
        string name = source["Store"] ?? "kv";
        return provider.GetKeyedService<PartitionedStore>(name) ?? PartitionedStore.Of(
            provider.GetKeyedService<IKeyValueStore>(name) ?? throw new ArgumentException(
                $"The store '{name}' is not registered. Call AddKeyValueStore or AddPartitionedStore on the builder of "
                + "the node or client, or set 'Store'."));
    }

    private static bool IsCluster(string? type) => type?.ToUpperInvariant() is "CLUSTER" or "STANDBY";

    private IFederatedSource Create(IServiceProvider provider, IConfigurationSection section)
    {
        if (Sources.TryGetValue(section.Key, out var own))
        {
            section.Only(SourceKeys[1..]);
            return own(provider);
        }

        string type = section.Required("Type");
        if (Types.TryGetValue(type, out var create))
        {
            return create(provider, section);
        }

        if (IsCluster(type))
        {
            section.Only([.. SourceKeys, "Store"]);
            PartitionedStore store = StoreOf(provider, section);
            return (type.Equals("standby", StringComparison.OrdinalIgnoreCase), store.IsOrdinary) switch
            {
                (false, true) => StoreSource.Primary(store.Partitions[0]),
                (false, false) => StoreSource.Primary(store),
                (true, true) => StoreSource.Standby(store.Partitions[0]),
                (true, false) => StoreSource.Standby(store),
            };
        }

        return type.Equals("cache", StringComparison.OrdinalIgnoreCase)
            ? Cache(provider, section)
            : throw new ArgumentException(
                $"The type '{type}' is unknown. Use {string.Join(", ", ["cluster", "standby", "cache", .. Types.Keys])}"
                + ", or add it with AddSourceType.");
    }

    private WatchCache Cache(IServiceProvider provider, IConfigurationSection section)
    {
        section.Only([.. SourceKeys.Except(["Region"]), "Of", "Prefix", "MaxBytes"]);
        IConfigurationSection cluster = root.GetSection($"Sources:{section.Required("Of")}");
        long maxBytes = WatchCache.DefaultMaxBytes;
        section.Set("MaxBytes", text => maxBytes = Quantities.Size(text));
        return IsCluster(cluster["Type"])
            ? WatchCache.ForPartitions(StoreOf(provider, cluster), section["Prefix"] ?? "", maxBytes)
            : throw new ArgumentException($"'{cluster.Key}' is not a source of type cluster or standby.");
    }
}
