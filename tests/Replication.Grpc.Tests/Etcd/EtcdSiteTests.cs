using System.Diagnostics.Metrics;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Etcd;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Etcd.Serving;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Stores;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;

namespace Replication.Grpc.Tests.Etcd;

[Trait("Size", "Large")]
public sealed class EtcdSiteTests : TwoSiteTest
{
    [Fact]
    public async Task Only_the_primary_serves_and_a_switchover_ends_its_streams()
    {
        await using EtcdServer east = await ServeAsync(East);
        await West.FollowAsync(East);
        await using EtcdServer west = await ServeAsync(West);
        using HttpClient http = Connect("app");
        using GrpcChannel toEast = GrpcChannel.ForAddress(east.Address, new() { HttpClient = http });
        using GrpcChannel toWest = GrpcChannel.ForAddress(west.Address, new() { HttpClient = http });
        using WatchProbe stream = new(new(toEast));
        await stream.CreateAsync("k");
        await UnavailableAsync(() => ReadAsync(toWest));

        // The switchover comes between a write's commit and its response.
        Exception? write = await Record.ExceptionAsync(() => RunAsync(
            new PutRequest(), _ => Site.RetryAsync(() => West.Links.SwitchoverAsync("dr")), CancellationToken.None));

        Assert.True(write is null or RpcException { Status.Detail: "etcdserver: request timed out" }, $"{write}");
        await UnavailableAsync(stream.NextAsync);
        await UnavailableAsync(() => ReadAsync(toEast));
        await West.Store.FillAsync("k");
        Assert.Single((await ReadAsync(toWest)).Kvs);
        using HttpResponseMessage health = await http.GetAsync(new Uri(east.Address, "health"));
        Assert.Equal((HttpStatusCode.ServiceUnavailable, HttpVersion.Version11), (health.StatusCode, health.Version));

        static async Task UnavailableAsync(Func<Task> call) =>
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(call)).StatusCode);

        static Task<RangeResponse> ReadAsync(GrpcChannel site) =>
            new KV.KVClient(site).RangeAsync(new() { Key = Bytes("k"), Serializable = true }).ResponseAsync;
    }

    [Fact]
    public async Task The_policy_applies_to_certificates()
    {
        await using Site site = new(Authority)
        {
            Configure = (_, node) => node.Access.PolicyText = """
                version: 1
                principals: {app: [{certificate: app}]}
                rules: [{principals: [app], stores: [kv], allow: [read]}]
                """,
        };
        await using EtcdServer server = await ServeAsync(await site.StartAsync());

        Assert.Equal(HttpStatusCode.OK, await ListAsync("app"));
        Assert.Equal(HttpStatusCode.Forbidden, await ListAsync("other"));
        await Assert.ThrowsAsync<HttpRequestException>(() => ListAsync(null));

        async Task<HttpStatusCode> ListAsync(string? name)
        {
            using HttpClient http = Connect(name);
            return (await http.PostAsync(new Uri(server.Address, "v3/cluster/member/list"), null)).StatusCode;
        }
    }

    [Fact]
    public async Task A_scan_ends_with_its_call()
    {
        await using EtcdServer server = await ServeAsync(East);
        TxnRequest scan = new() { Success = { new RequestOp { RequestRange = new() { RangeEnd = Bytes("z") } } } };

        await FailsAsync(StatusCode.Cancelled, "request canceled", () => RunAsync(
            scan, call => Task.Delay(Wait.Patience, call.Token), new(canceled: true)));
    }

    private static async Task<EtcdServer> ServeAsync(Site site)
    {
        EtcdServer server = await EtcdServer.StartAsync(site.Nodes[1], new() { Listen = AnyPort });
        await Wait.UntilAsync(
            () => site.Nodes[1].KeyValueStore("kv").Replica.Head is { IsEtcd: true });
        return server;
    }

    private async Task RunAsync(IMessage request, Func<EtcdCall, Task> handler, CancellationToken aborted)
    {
        using Meter meter = new("test");
        EtcdStore store = new(East.Nodes[1].KeyValueStore("kv"), TimeProvider.System, NullLogger.Instance);
        CallPipeline pipeline = new(
            store, new(store, null, null, new(store.Time, null, () => true)), new(store), meter, default);
        UnaryRoute<IMessage, bool> route = new("test", IsPublic: true, Handler: async (_, call) =>
        {
            await handler(call);
            return true;
        });
        await pipeline.UnaryAsync(route, request, new DefaultHttpContext { RequestAborted = aborted }, grpc: null);
    }

    private HttpClient Connect(string? name) => new(new SocketsHttpHandler
    {
        UseProxy = false,
        SslOptions =
        {
            ClientCertificates = name is null ? null : new X509Certificate2Collection(Authority.Issue([], name)),
            RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.Issuer == Authority.Certificate.Subject,
        },
    });
}
