using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Cluster.Levels;
using Replication.Etcd;
using Replication.Etcd.Authentication;
using Replication.Etcd.Protocol;
using Replication.Hosting;
using Replication.Storage.Engine;

namespace Replication.Grpc.Tests.Etcd;

/// <summary>Nodes that serve the etcd API in plain text. With a policy, alice and bob can log in.</summary>
internal sealed class EtcdCluster : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("etcd-");
    private readonly List<GrpcChannel> _channels = [];

    private EtcdCluster(TestCluster nodes) => Nodes = nodes;

    public static IPEndPoint AnyPort => new(IPAddress.Loopback, 0);

    public TestCluster Nodes { get; }

    public List<EtcdServer> Servers { get; } = [];

    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

    public string Passwords => Path.Combine(_folder.FullName, "passwords");

    public static async Task<EtcdCluster> StartAsync(
        int nodes = 1, string? policy = null, Action<ReplicaHostDefinition>? define = null,
        Action<GrpcTransportOptions>? configure = null, TimeProvider? time = null, TimeSpan? tokenLifetime = null)
    {
        bool isHeld = false;
        EtcdCluster cluster = new(new(TestCluster.OnLoopback(nodes))
        {
            Id = Guid.NewGuid(),
            TransportTime = time,
            Define = node =>
            {
                node.Options.WriteTimeout = node.Options.ReadTimeout = Wait.Patience;
                define?.Invoke(node);
                isHeld = node.Options.HoldUpgrade;
            },
            ConfigureTransport = (_, options) =>
            {
                (options.Access.PolicyText, options.Access.AcceptsPasswords) = (policy, true);
                configure?.Invoke(options);
            },
        });
        Array.ForEach(policy is null ? [] : ["alice", "bob"], (string user) => cluster.SetPassword(user));
        string? passwords = policy is null ? null : cluster.Passwords;
        int[] all = [.. Enumerable.Range(1, nodes)];
        await cluster.Nodes.StartNodesAsync(all);
        foreach (int node in all)
        {
            cluster.Servers.Add(await EtcdServer.StartAsync(
                cluster.Nodes[node],
                new() { Listen = AnyPort, PasswordFile = passwords, TokenLifetime = tokenLifetime }));
            cluster._channels.Add(cluster.Connect(node));
        }

        await Wait.UntilAsync(
            () => all.All(node => cluster.Store(node).Replica.Head is { IsEtcd: true }));

        // A token from before the upgrade gate would be refused after it, on the nodes that have not seen it.
        await Wait.UntilAsync(() => policy is null || isHeld
            || all.All(node => cluster.Store(node).Replica.Head.Has(Feature.ExpiringLogins)));
        return cluster;
    }

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static async Task FailsAsync(StatusCode code, string text, Func<Task> call)
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(call);
        Assert.Equal((code, "etcdserver: " + text), (error.StatusCode, error.Status.Detail));
    }

    public Uri Address(int node = 1) => Servers[node - 1].Address;

    public KeyValueStore Store(int node = 1) => Nodes[node].KeyValueStore("kv");

    public GrpcChannel Channel(int node = 1) => _channels[node - 1];

    public GrpcChannel Connect(int node = 1) =>
        GrpcChannel.ForAddress(Address(node), new() { MaxReceiveMessageSize = null });

    public KV.KVClient Kv(int node = 1) => new(Channel(node));

    public Lease.LeaseClient Leases(int node = 1) => new(Channel(node));

    public Watch.WatchClient Watches(int node = 1) => new(Channel(node));

    public async Task<long> PutAsync(string key, string value = "v", Metadata? headers = null) =>
        (await Kv().PutAsync(new() { Key = Bytes(key), Value = Bytes(value) }, headers)).Header.Revision;

    public void SetPassword(string user) => PasswordFile.Set(Passwords, PasswordEntry.Create(user, "secret", 10));

    public async Task<Metadata> LoginAsync(string user, string password = "secret")
    {
        AuthenticateResponse login =
            await new Auth.AuthClient(Channel()).AuthenticateAsync(new() { Name = user, Password = password });
        return new() { { "token", login.Token } };
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        _channels.ForEach(channel => channel.Dispose());
        await Task.WhenAll(Servers.Select(server => server.DisposeAsync().AsTask()));
        await Nodes.DisposeAsync();
        _folder.Delete(recursive: true);
    }
}
