using Harness.Proxies;
using Harness.Regions;
using Replication;
using Replication.Access;
using Replication.Federation;

namespace Harness.Federation;

/// <summary>One region's federated reader. All its traffic passes through taps.</summary>
internal sealed class RegionReader : IAsyncDisposable
{
    private const string Policy = """
        version: 1
        rules:
          - {principals: ["*"], stores: [kv], allow: [read]}

        """;

    // The rule of us is in the policy, and those of eu are on their mounts.
    private const string Residency = """
        residency:
          - {stores: [kv], prefixes: [us/placed/], placement: [us]}
        """;

    private readonly Dictionary<string, ReplicationClient> _clients = [];
    private readonly AccessController _access;

    /// <param name="hasResidency">False for the control, which the taps must catch.</param>
    public RegionReader(Region home, IReadOnlyList<Region> regions, Wan wan, bool hasResidency)
    {
        Home = home;
        Caller = new() { Subject = "workload", Region = home.Name };
        Taps = regions.ToDictionary(region => region.Name, _ => new WireTap());
        foreach (Region region in regions)
        {
            // Discovered addresses would bypass the tap.
            ReplicationClientOptions client = new() { DiscoverMembers = false };
            foreach (Uri node in region.AddressFrom(home.Name, wan).Endpoints)
            {
                client.Endpoints.Add(Taps[region.Name].Route(node));
            }

            _clients[region.Name] = new(client);
        }

        _access = new(AccessPolicy.Parse(hasResidency ? Policy + Residency : Policy));
        Reader = new(options =>
        {
            // Hedge as often as possible.
            (options.Region, options.Access, options.HedgeBudget) = (home.Name, _access, 1);
            Mount(options, hasResidency);
        });
    }

    public Region Home { get; }

    public Principal Caller { get; }

    public FederatedReader Reader { get; }

    /// <summary>Gets the tap on the connections to each region.</summary>
    public IReadOnlyDictionary<string, WireTap> Taps { get; }

    public async ValueTask DisposeAsync()
    {
        await Reader.DisposeAsync();
        await _access.DisposeAsync();
        foreach ((string region, ReplicationClient client) in _clients)
        {
            client.Dispose();
            await Taps[region].DisposeAsync();
        }
    }

    private static string Add(FederationOptions options, string name, IFederatedSource source, string region)
    {
        // Shorter than a fault, so that reads fall back and circuits open during it.
        SourceOptions added = options.AddSource(name, source, region);
        (added.Timeout, added.BreakDuration) = (TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
        return name;
    }

    private void Mount(FederationOptions options, bool hasResidency)
    {
        foreach (IGrouping<string, MountSpec> owned in MountSpec.All.GroupBy(mount => mount.Owner))
        {
            (string owner, string other) = (owned.Key, MountSpec.Regions.Except([owned.Key]).Single());
            RemoteKeyValueStore store = _clients[owner].KeyValueStore(MountSpec.StoreOf(owner));
            RemoteKeyValueStore copy = _clients[other].KeyValueStore(MountSpec.StoreOf(owner));
            string primary = Add(options, owner, StoreSource.Primary(store), owner);
            string standby = Add(options, $"{owner}-standby", StoreSource.Standby(copy), other);
            foreach (MountSpec spec in owned)
            {
                string[] cache =
                    spec.IsCached ? [Add(options, "cache", new WatchCache(store, spec.Prefix), Home.Name)] : [];
                MountOptions mount = options.Mount(spec.Prefix, [.. cache, primary, standby]);
                (mount.SourcePrefix, mount.Required) = (spec.Prefix, spec.IsRequired);
                if (hasResidency && owner == "eu")
                {
                    mount.Placement.UnionWith(spec.HasPlacementRule ? [owner] : []);
                    mount.Egress.UnionWith(spec.HasEgressRule ? [owner] : []);
                }
            }
        }
    }
}
