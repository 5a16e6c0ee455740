using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Grpc.Net.Client;
using Replication.Geo;
using Replication.Grpc.Tests.Remote;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Linking;

/// <summary>A cluster with mutual TLS, a store and a log. Other clusters reach it through relays.</summary>
internal sealed class Site : IAsyncDisposable
{
    private readonly TestAuthority _authority;
    private readonly ClusterMember[] _members;
    private readonly List<GrpcChannel> _channels = [];

    public Site(TestAuthority authority, int nodes = 1)
    {
        (_authority, _members) = (authority, TestCluster.OnLoopback(nodes, "https"));
        Relays = [.. _members.Select(member => new TcpRelay(member.Address.Port))];
        Address = new([.. Relays.Select(relay => new Uri($"https://{relay.Address.Authority}"))]);
        Nodes = new(_members)
        {
            Id = Id,
            Define = definition =>
            {
                definition.ReplicatedLogs.Add("log");
                definition.Options.WriteTimeout = WriteTimeout;
            },
            ConfigureTransport = (node, options) =>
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

    public TimeSpan WriteTimeout { get; init; } = Wait.Patience;

    public Action<Site, GrpcTransportOptions>? Configure { get; init; }

    public TestCluster Nodes { get; }

    public TcpRelay[] Relays { get; }

    public ClusterAddress Address { get; }

    public ReplicationClient Client { get; }

    public RemoteKeyValueStore Store => Client.KeyValueStore("kv");

    public GroupLinks Links => Client.Links("kv");

    /// <summary>Repeats a link operation that times out on a slow machine.</summary>
    public static Task RetryAsync(Func<Task> operation) =>
        Wait.RetryAsync(operation, error => error is LinkException { Error: LinkError.Unavailable });

    public ReplicationClientOptions Options(X509Certificate2? certificate = null) => new()
    {
        Endpoints = { _members[0].Address },
        ClusterId = Id,
        Certificate = certificate ?? _authority.Issue([]),
        Authorities = { _authority.Certificate },
        CallTimeout = Wait.Patience,
        AttemptTimeout = Wait.Patience,
        ConnectTimeout = Wait.Patience,
    };

    /// <summary>Opens a channel for generated stubs, by default with the operator's certificate.</summary>
    public GrpcChannel Dial(X509Certificate2? certificate = null)
    {
        SslClientAuthenticationOptions tls = new()
        {
            ClientCertificates = [certificate ?? _authority.Issue([$"replication://{Id}/operator"])],
            RemoteCertificateValidationCallback = (_, server, _, _) => server?.Issuer == _authority.Certificate.Subject,
        };
        _channels.Add(GrpcChannel.ForAddress(Address.Endpoints[0], new()
        {
            HttpHandler = new SocketsHttpHandler { SslOptions = tls, UseProxy = false },
            DisposeHttpClient = true,
        }));
        return _channels[^1];
    }

    public async Task<Site> StartAsync()
    {
        await Nodes.StartNodesAsync([.. _members.Select(member => member.NodeId.Value)]);
        return this;
    }

    public async Task FollowAsync(Site source, string group = "kv", byte[]? prefix = null)
    {
        await source.Store.FillAsync("k");
        GroupLinks links = Client.Links(group);
        await RetryAsync(() => links.CreateAsync(new("dr", source.Address) { Target = Address, Prefix = prefix }));
        await Wait.UntilAsync(async () => !(await links.GetStatusAsync()).IsSeeding);
    }

    public Task ReachAsync(long revision, string group = "kv") =>
        Wait.UntilAsync(async () => (await Client.Links(group).GetStatusAsync()).Revision >= revision);

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        _channels.ForEach(channel => channel.Dispose());
        await Nodes.DisposeAsync();
        await Task.WhenAll(Relays.Select(relay => relay.DisposeAsync().AsTask()));
    }
}
