using System.Collections.Concurrent;
using Replication.Federation;
using Replication.Geo;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests.Kinds;

/// <summary>A cluster of one node whose stores are of one kind, and the other cluster that this kind needs.</summary>
/// <remarks>An edge copies, and an active-active link merges, the prefix <c>app/</c> and Data Protection's keys.
/// </remarks>
internal sealed class Site(StoreKind kind) : IAsyncDisposable
{
    public const int Partitions = 3;

    private static readonly string[] Stores = ["shop", "keys", "keys-node"];

    private readonly TemporaryDirectory _root = new("kinds");
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(2);
    private readonly ConcurrentStack<IAsyncDisposable> _parts = new();
    private Service? _node;

    public StoreKind Kind => kind;

    /// <summary>Gets whether only the other cluster writes.</summary>
    public bool IsCopy => kind is StoreKind.Standby or StoreKind.Edge or StoreKind.Federated;

    private Uri Own => new($"http://127.0.0.1:{_ports[0]}");

    private Uri Other => IsCopy || kind == StoreKind.ActiveActive ? new($"http://127.0.0.1:{_ports[1]}") : Own;

    public async Task CreateAsync()
    {
        if (Other != Own)
        {
            await FoundAsync("other", Other);
        }

        if (kind == StoreKind.Federated)
        {
            await StartGatewayAsync();
            return;
        }

        _node = await FoundAsync("own", Own);
        ReplicaHost host = _node.Get<ReplicationNode>().Host;
        ClusterAddress source = new([Other]);
        if (kind == StoreKind.Standby)
        {
            await host.Standby.CreateAsync(new StandbyDefinition(source));
            await UntilAsync(async () => (await host.Standby.GetStatusAsync()).Groups.Count(
                group => group.State == CopyState.Copied) == Stores.Length + 2);
        }
        else if (Other != Own)
        {
            await Task.WhenAll(Stores.Select(store => LinkAsync(store, store == "shop" ? "app/" : "key-ring/")));

            // The table says that no log is of this kind.
            await Assert.ThrowsAsync<LinkException>(() => LinkAsync("events", "app/"));
        }

        Task LinkAsync(string name, string prefix) => kind == StoreKind.Edge
            ? host.Links(name).CreateAsync(new("edge", source) { Prefix = System.Text.Encoding.UTF8.GetBytes(prefix) })
            : host.Links(name).CreateActiveActiveAsync(new("global", source, [new(prefix, MergeType.Register)]));
    }

    /// <summary>Starts a service that is a client of this site, or of the other cluster if there is one.</summary>
    public Task<Service> StartClientAsync(string id, Feature[] features, bool isOther = false) => StartAsync(
        new(this, id, [$"Endpoints={(isOther ? Other : Own)}", $"CallTimeout={Patience}"])
        {
            IsBystander = isOther && Other == Own,
        },
        service =>
        {
            var client = service.Services.AddReplicationClient(service.Settings).AddReplicatedLog("plain");
            _ = kind == StoreKind.Partitioned
                ? client.AddPartitionedStore("shop", Partitions).AddPartitionedLog("events", Partitions)
                : client.AddKeyValueStore("shop").AddReplicatedLog("events");
            Array.ForEach(
                Array.FindAll(features, feature => !(feature.IsHosted && service.IsBystander)),
                feature => feature.Add(service));
        });

    /// <summary>Replaces the site's node by a service that embeds it.</summary>
    public async Task<Service> StartEmbeddedAsync(string id, Feature[] features)
    {
        await (_node?.DisposeAsync() ?? default);
        return _node = await StartAsync(new(this, id, SettingsOf("own", Own)), service =>
        {
            var node = service.Services.AddReplicationNode(service.Settings).AddCatalogLog("plain");
            _ = kind == StoreKind.Partitioned
                ? node.AddPartitionedStore("shop", Partitions).AddPartitionedStore("keys-node", Partitions)
                    .AddPartitionedLog("events", Partitions)
                : node.AddCatalogStore("shop").AddCatalogLog("events");
            Array.ForEach(features, feature => feature.Add(service));
        });
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable part in _parts)
        {
            await part.DisposeAsync();
        }

        _root.Dispose();
    }

    private string[] SettingsOf(string cluster, Uri address) =>
    [
        $"ClusterName={cluster}", "NodeId=1", $"Members:1={address}", "Transport:StopGrace=00:00:00.1",
        $"DataDirectory={Path.Combine(_root.Path, cluster)}", "Host:ReadTimeout=00:00:30", "Host:WriteTimeout=00:00:30",
    ];

    private async Task<Service> FoundAsync(string cluster, Uri address)
    {
        Service node = await StartAsync(
            new(this, cluster, SettingsOf(cluster, address)),
            service => service.Services.AddReplicationNode(service.Settings));
        using ReplicationClient client = new(new() { Endpoints = { address }, CallTimeout = Patience });
        await client.BootstrapAsync();
        ReplicaHost host = await node.Get<ReplicationNode>().WaitForStartAsync();
        StoreLayout layout = kind == StoreKind.Placed ? new() { Replicas = 1 }
            : kind == StoreKind.Partitioned ? new() { Partitions = Partitions }
            : new();
        await host.CreateStoreAsync("plain", GroupKind.ReplicatedLog);
        await host.CreateStoreAsync("events", GroupKind.ReplicatedLog, layout);
        await Task.WhenAll(Stores.Select(store => host.CreateStoreAsync(store, GroupKind.KeyValueStore, layout)));
        return node;
    }

    private async Task StartGatewayAsync()
    {
        IKeyValueStore store = _parts.OfType<Service>().Single().Get<ReplicationNode>().Host.OpenStore("shop");
        FederatedReader reader = new(options =>
        {
            options.AddSource("other", StoreSource.Primary(store));
            options.Mount("", "other");
        });
        GatewayServer gateway = new(new() { Listen = new(System.Net.IPAddress.Loopback, Own.Port) }, "shop");
        _parts.PushRange([reader, gateway]);
        await gateway.StartAsync(new GatewayReader(reader));
    }

    private async Task<Service> StartAsync(Service service, Action<Service> register)
    {
        register(service);
        _parts.Push(service);
        try
        {
            await service.StartAsync();
            return service;
        }
        catch
        {
            await service.DisposeAsync();
            throw;
        }
    }

    private sealed class GatewayReader(FederatedReader reader) : IGatewayReader
    {
        public async ValueTask<GatewayResult<Replication.KeyValueReadResult>> GetAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
            new(await reader.AsReader().GetAsync(key, read.Consistency, cancellationToken), []);

        public async ValueTask<GatewayResult<Replication.KeyValuePage>> ReadRangeAsync(
            Replication.RangeQuery query, GatewayRead read, CancellationToken cancellationToken) => new(
            await reader.AsReader().ScanPageAsync(
                query.Range.From, query.Range.To, query.Limit, read.Consistency, cancellationToken),
            []);

        public ValueTask<string> ExplainAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) => new("");
    }
}
