using System.Security.Cryptography.X509Certificates;
using Replication.Geo;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Remote;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Storage.Identity;

namespace Replication.Grpc.Tests.Linking;

/// <summary>A cluster with mutual TLS, a store and a log. Other clusters reach it through relays.</summary>
internal sealed class Site : IAsyncDisposable
{
    private readonly TestAuthority _authority;
    private readonly ClusterMember[] _members;

    public Site(TestAuthority authority, int nodes = 1)
    {
        (_authority, _members) = (authority, TestNode.Members(nodes, "https"));
        Relays = [.. _members.Select(member => new TcpRelay(member.Address.Port))];
        Address = new([.. Relays.Select(relay => new Uri($"https://{relay.Address.Authority}"))]);
        Nodes = new(_members)
        {
            ClusterId = Id,
            Define = definition =>
            {
                definition.ReplicatedLogs.Add("log");
                definition.Options.WriteTimeout = LoopbackCluster.Patience;
            },
            Configure = (node, options) =>
            {
                options.Certificate = authority.IssueNode(Id, node);
                options.Authorities.Add(authority.Certificate);
                options.RequireClientCertificate = true;
                options.ConnectTimeout = TimeSpan.FromSeconds(2);
                options.StopGrace = StopGrace;
                Configure?.Invoke(this, options);
            },
        };
        Client = new(Options(authority.Issue([$"replication://{Id}/operator"])));
    }

    public Guid Id { get; } = Guid.NewGuid();

    public TimeSpan StopGrace { get; init; }

    public Action<Site, GrpcTransportOptions>? Configure { get; init; }

    public LoopbackCluster Nodes { get; }

    public TcpRelay[] Relays { get; }

    public ClusterAddress Address { get; }

    public ReplicationClient Client { get; }

    public RemoteKeyValueStore Store => Client.KeyValueStore("kv");

    public GroupLinks Links => Client.Links("kv");

    /// <summary>Repeats a link operation that times out on a slow machine.</summary>
    public static async Task RetryAsync(Func<Task> operation)
    {
        using CancellationTokenSource patience = new(LoopbackCluster.Patience);
        while (true)
        {
            try
            {
                await operation();
                return;
            }
            catch (LinkException e) when (e.Error == LinkError.Unavailable && !patience.IsCancellationRequested)
            {
                await Task.Delay(100);
            }
        }
    }

    public ReplicationClientOptions Options(X509Certificate2? certificate = null) => new()
    {
        Endpoints = { _members[0].Address },
        ClusterId = Id,
        Certificate = certificate ?? _authority.Issue([]),
        Authorities = { _authority.Certificate },
        CallTimeout = LoopbackCluster.Patience,
        AttemptTimeout = LoopbackCluster.Patience,
        ConnectTimeout = LoopbackCluster.Patience,
    };

    public async Task<Site> StartAsync()
    {
        await Nodes.StartAsync([.. _members.Select(member => member.NodeId.Value)]);
        return this;
    }

    public async Task FollowAsync(Site source, string group = "kv", byte[]? prefix = null)
    {
        await source.Store.FillAsync("k");
        GroupLinks links = Client.Links(group);
        await RetryAsync(() => links.CreateAsync(new("dr", source.Address) { Target = Address, Prefix = prefix }));
        await LoopbackCluster.UntilAsync(async () => !(await links.GetStatusAsync()).IsSeeding);
    }

    public Task ReachAsync(long revision, string group = "kv") =>
        LoopbackCluster.UntilAsync(async () => (await Client.Links(group).GetStatusAsync()).Revision >= revision);

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await Nodes.DisposeAsync();
        await Task.WhenAll(Relays.Select(relay => relay.DisposeAsync().AsTask()));
    }
}
