using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Access;
using Replication.Grpc.Tests.Placement;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

/// <summary>A way to get a store or a log.</summary>
public enum HandleKind
{
    Embedded,
    Remote,
    PlacedHere,
    PlacedElsewhere,
    TwoClusters,
    Injected,
    Forwarding,
    View,
    Authorized,
    Local,
}

/// <summary>Opens one empty group for each case of a suite, on nodes that the cases share.</summary>
internal sealed class HandleRig(GroupKind kind, int groups) : IAsyncDisposable
{
    private const string Policy = "version: 1\nrules:\n- {principals: '*', stores: '*', allow: [read, write, admin]}";

    private readonly string[] _names = [.. Enumerable.Range(0, groups).Select(index => $"case{index}")];
    private readonly Stack<IAsyncDisposable> _owned = [];
    private GeoReplicationClient? _geo;

    /// <summary>Gets the application of injected handles. The caller starts it.</summary>
    public IHost? Application { get; private set; }

    private bool IsLog => kind == GroupKind.ReplicatedLog;

    public async Task<object[]> OpenAsync(HandleKind handle) => handle switch
    {
        HandleKind.Injected or HandleKind.Forwarding => Inject(handle == HandleKind.Forwarding),
        HandleKind.Local => [.. (await Task.WhenAll(_names.Select(_ => LocalStore.CreateInMemoryAsync()))).Select(Own)],
        HandleKind.PlacedHere or HandleKind.PlacedElsewhere => await PlaceAsync(handle == HandleKind.PlacedHere),
        _ => await DeclareAsync(handle),
    };

    public async ValueTask DisposeAsync()
    {
        _geo?.Dispose();
        foreach (IAsyncDisposable part in _owned)
        {
            await part.DisposeAsync();
        }
    }

    private static void BePatient(ReplicaHostOptions options) =>
        options.ReadTimeout = options.WriteTimeout = Wait.Patience;

    private static ReplicationClientOptions OptionsOf(TestCluster cluster) => new()
    {
        Endpoints = { cluster.AddressOf(1) },
        CallTimeout = Wait.Patience,
        AttemptTimeout = Wait.Patience,
        ConnectTimeout = Wait.Patience,
    };

    private async Task<object[]> DeclareAsync(HandleKind handle)
    {
        TestCluster cluster = Own(await TestCluster.StartOnLoopbackAsync(1, node =>
        {
            BePatient(node.Options);
            Array.ForEach(_names, name => (IsLog ? node.ReplicatedLogs : node.KeyValueStores).Add(name));
        }));
        ReplicaHost host = cluster[1];
        switch (handle)
        {
            case HandleKind.Remote:
                ReplicationClient client = cluster.Connect();
                return Each(client.KeyValueStore, client.ReplicatedLog);
            case HandleKind.TwoClusters:
                // The other cluster lacks the groups, as before their links are created.
                _geo = new(OptionsOf(Own(await TestCluster.StartOnLoopbackAsync(1))), OptionsOf(cluster));
                return Each(_geo.KeyValueStore, _geo.ReplicatedLog);
            case HandleKind.View:
                return [.. _names.Select(name => host.KeyValueStore(name).WithConsistency(default))];
            case HandleKind.Authorized:
                AccessController access = Own(new AccessController(AccessPolicy.Parse(Policy)));
                Principal caller = new() { Subject = "ana" };
                return [.. _names.Select(name => new AuthorizedStore(host.KeyValueStore(name), access, caller))];
            default:
                return Each(host.KeyValueStore, host.ReplicatedLog);
        }
    }

    private async Task<object[]> PlaceAsync(bool isHere)
    {
        TestCluster cluster =
            Own(await TestCluster.StartOnLoopbackAsync(isHere ? 1 : 2, node => BePatient(node.Options)));
        await Task.WhenAll(_names.Select(name => cluster.CreateAsync(name, replicas: 1, kind: kind)));
        return Each(name => HostOf(name).OpenStore(name), name => HostOf(name).OpenLog(name));

        ReplicaHost HostOf(string name) => cluster[isHere ? 1 : cluster.NodeWithout(name)];
    }

    private object[] Inject(bool forwards)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        ReplicationNodeBuilder node = builder.Services.UseInMemoryReplicationNode()
            .AddReplicationNode(builder.Configuration.GetSection("Replication"), options => BePatient(options.Host));
        builder.Services.Configure<ReplicationNodeOptions>(options => options.Host.Standby.ForwardToPrimary = forwards);
        Array.ForEach(_names, name => _ = IsLog ? node.AddReplicatedLog(name) : node.AddKeyValueStore(name));
        Application = builder.Build();
        Own((IAsyncDisposable)Application);
        IServiceProvider services = Application.Services;
        return Each(services.GetRequiredKeyedService<IKeyValueStore>, services.GetRequiredKeyedService<IReplicatedLog>);
    }

    private object[] Each(Func<string, IKeyValueStore> store, Func<string, IReplicatedLog> log) =>
        IsLog ? [.. _names.Select(log)] : [.. _names.Select(store)];

    private T Own<T>(T part)
        where T : IAsyncDisposable
    {
        _owned.Push(part);
        return part;
    }
}
