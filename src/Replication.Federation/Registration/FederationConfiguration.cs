using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Replication.Parsing;
using Replication.Settings;

namespace Replication.Federation.Registration;

/// <summary>Reads sources and mounts from configuration. The keys are those of a gateway's file.</summary>
internal sealed class FederationConfiguration(IConfiguration configuration)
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
        SettingKey root = SettingKey.Of(configuration);
        root.Only("Store", "Region", "HedgeBudget", "Sources", "Mounts");
        root.Set("Store", text => options.Store = text);
        root.Set("Region", text => options.Region = text);
        root.Set("HedgeBudget", text => options.HedgeBudget = Quantities.Ratio(text));
        SettingKey sources = root["Sources"];
        foreach (string name in Sources.Keys.Union(sources.Children.Select(each => each.Name), Sources.Comparer))
        {
            SettingKey section = sources[name];
            SourceOptions source =
                section.At(() => options.AddSource(name, Create(provider, section, sources), section["Region"].Value));
            section.Set("Timeout", text => source.Timeout = Quantities.Duration(text));
            section.Set("BreakDuration", text => source.BreakDuration = Quantities.Duration(text));
            section.Set("MaxConcurrency", text => source.MaxConcurrency = Quantities.Count(text));
            section.Set("MaxQueue", text => source.MaxQueue = Quantities.Count(text));
        }

        foreach (SettingKey section in root["Mounts"].Children)
        {
            AddMount(section, options);
        }
    }

    private static void AddMount(SettingKey section, FederationOptions options)
    {
        section.Only("Prefix", "Sources", "SourcePrefix", "Consistency", "Required", "Union", "Placement", "Egress");

        // Configuration keys ignore case, so the names of sources do too.
        IEnumerable<string> names = Items(section["Sources"]).Select(name => options.Sources.Keys
            .FirstOrDefault(known => known.Equals(name, StringComparison.OrdinalIgnoreCase), name));
        MountOptions mount = section.At(() => options.Mount(section.Required("Prefix"), names));
        section.Set("SourcePrefix", text => mount.SourcePrefix = text);
        section.Set("Required", text => mount.Required = SettingText.Flag(text));
        section.Set("Union", text => mount.Union = SettingText.Flag(text));
        if (Items(section["Consistency"]) is [_, ..] levels)
        {
            mount.Consistency = section["Consistency"].At(() => ReadConsistency.Parse(string.Join(',', levels)));
        }

        mount.Placement.UnionWith(Items(section["Placement"]));
        mount.Egress.UnionWith(Items(section["Egress"]));
    }

    // An element of an array is not split, because a name may contain a comma.
    private static string[] Items(SettingKey key) => key.Value is { Length: > 0 } text
        ? SettingText.Items(text)
        : [.. key.Children.Select(item => item.Text)];

    private static PartitionedStore StoreOf(IServiceProvider provider, SettingKey source)
    {
        string name = source["Store"].Value ?? "kv";
        return provider.GetKeyedService<PartitionedStore>(name) ?? PartitionedStore.Of(
            provider.GetKeyedService<IKeyValueStore>(name) ?? throw new ArgumentException(
                $"The store '{name}' is not registered. Call AddKeyValueStore or AddPartitionedStore on the builder of "
                + "the node or client, or set 'Store'."));
    }

    private static bool IsCluster(string? type) => type?.ToUpperInvariant() is "CLUSTER" or "STANDBY";

    private IFederatedSource Create(IServiceProvider provider, SettingKey section, SettingKey sources)
    {
        if (Sources.TryGetValue(section.Name, out var own))
        {
            section.Only(SourceKeys[1..]);
            return own(provider);
        }

        string type = section.Required("Type");
        if (Types.TryGetValue(type, out var create))
        {
            return create(provider, configuration.GetSection($"Sources:{section.Name}"));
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
            ? Cache(provider, section, sources)
            : throw new ArgumentException(
                $"The type '{type}' is unknown. Use {string.Join(", ", ["cluster", "standby", "cache", .. Types.Keys])}"
                + ", or add it with AddSourceType.");
    }

    private static WatchCache Cache(IServiceProvider provider, SettingKey section, SettingKey sources)
    {
        section.Only([.. SourceKeys.Except(["Region"]), "Of", "Prefix", "MaxBytes"]);
        SettingKey cluster = sources[section.Required("Of")];
        long maxBytes = section["MaxBytes"].Parse(Quantities.Size, WatchCache.DefaultMaxBytes);
        return IsCluster(cluster["Type"].Value)
            ? WatchCache.ForPartitions(StoreOf(provider, cluster), section["Prefix"].Value ?? "", maxBytes)
            : throw new ArgumentException($"'{cluster.Name}' is not a source of type cluster or standby.");
    }
}
