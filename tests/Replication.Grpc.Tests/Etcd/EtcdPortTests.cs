using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Health.V1;
using Replication.Etcd;
using Replication.Etcd.Protocol;
using Replication.Grpc.Tests.Stores;
using Replication.Grpc.Tests.Telemetry;
using Replication.Hosting;
using static Grpc.Health.V1.Health;
using static Grpc.Health.V1.HealthCheckResponse.Types;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;
using ClusterClient = Replication.Etcd.Protocol.Cluster.ClusterClient;

namespace Replication.Grpc.Tests.Etcd;

[Trait("Size", "Large")]
public sealed class EtcdPortTests
{
    [Fact]
    public async Task Members_are_listed_and_only_streams_that_require_a_leader_end_without_one()
    {
        await using EtcdCluster cluster = await StartAsync(nodes: 2);
        await Wait.UntilAsync(async () => (await UrlsAsync()).Length == 2);
        using WatchProbe patient = new(cluster.Watches());
        await patient.CreateAsync("k");
        await cluster.Store().FillAsync("other");
        using WatchProbe strict = new(cluster.Watches(), new() { { "hasleader", "true" } });
        await strict.CreateAsync("k");

        await cluster.Nodes[2].DisposeAsync();

        await FailsAsync(StatusCode.Unavailable, "no leader", strict.NextAsync);
        await patient.RequestProgressAsync();
        Assert.Equal(-1, (await patient.NextAsync()).WatchId);
        Assert.Equal([cluster.Address(1), cluster.Address(2)], await UrlsAsync());
        using HttpResponseMessage health = await cluster.Http.GetAsync(new Uri(cluster.Address(), "health"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, health.StatusCode);

        async Task<Uri[]> UrlsAsync() =>
        [
            .. (await new ClusterClient(cluster.Channel()).MemberListAsync(new())).Members
                .SelectMany(member => member.ClientURLs).Select(url => new Uri(url)),
        ];
    }

    [Fact]
    public async Task Without_a_quorum_only_the_checks_that_need_one_fail()
    {
        const string Local = "[+]data_corruption ok\n[+]serializable_read ok\n";
        await using EtcdCluster cluster = await StartAsync(nodes: 2);
        HealthClient health = new(cluster.Channel());
        await Wait.UntilAsync(async () =>
            await GetAsync("readyz?verbose") == $"200 {Local}[+]linearizable_read ok\n[+]non_learner ok\nok\n"
            && (await health.CheckAsync(new() { Service = "readiness" })).Status == ServingStatus.Serving);

        await cluster.Nodes[2].DisposeAsync();
        await Wait.UntilAsync(() => cluster.Nodes[1].Status("kv").Raft.Leader.IsNone);

        Assert.Equal(
            $"503 {Local}[-]linearizable_read failed: RAFT NO LEADER\n[+]non_learner ok\n", await GetAsync("readyz"));
        Assert.All(
            await Task.WhenAll(GetAsync("readyz?exclude=linearizable_read"), GetAsync("readyz?serializable=true")),
            result => Assert.Equal("200 ok\n", result));
        Assert.StartsWith($"503 {Local}[-]linearizable", await GetAsync("readyz?verbose"), StringComparison.Ordinal);
        Assert.StartsWith("503 [-]", await GetAsync("readyz/linearizable_read"), StringComparison.Ordinal);
        string[] passing =
        [
            "livez", "livez/serializable_read", "readyz/serializable_read", "readyz/data_corruption",
            "readyz/non_learner",
        ];
        Assert.All(await Task.WhenAll(passing.Select(GetAsync)), result => Assert.Equal("200 ok\n", result));
        Assert.Equal("404 ", await GetAsync("readyz/other"));
        Assert.Equal(ServingStatus.Serving, (await health.CheckAsync(new())).Status);
        using AsyncServerStreamingCall<HealthCheckResponse> watch = health.Watch(new() { Service = "readiness" });
        Assert.True(await watch.ResponseStream.MoveNext());
        Assert.Equal(ServingStatus.NotServing, watch.ResponseStream.Current.Status);

        async Task<string> GetAsync(string path)
        {
            using HttpResponseMessage response = await cluster.Http.GetAsync(new Uri(cluster.Address(), path));
            return $"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync()}";
        }
    }

    [Fact]
    public async Task A_write_that_is_rejected_for_want_of_a_leader_is_retried()
    {
        await using EtcdCluster cluster = await StartAsync(nodes: 2, time: new SlowStopwatch(), define: node =>
        {
            TestCluster.PreferFirstNode(node);
            node.Options.ForwardWrites = false;
        });

        Task<PutResponse> put = cluster.Kv(2).PutAsync(new() { Key = Bytes("k") }).ResponseAsync;
        await EndsWithinAsync(put, 300);
        await Wait.UntilAsync(async () =>
        {
            await Record.ExceptionAsync(() => cluster.Nodes[1].TransferLeadershipAsync("kv", new(2)));
            return put.IsCompleted;
        });

        // A further change of leader would leave the outcome unknown.
        Exception? error = await Record.ExceptionAsync(() => put);
        Assert.True(error is null or RpcException { Status.Detail: "etcdserver: request timed out" }, $"{error}");
    }

    [Fact]
    public async Task A_stopping_server_tells_streams_to_resume()
    {
        await using EtcdCluster cluster = await StartAsync(configure: node => node.StopGrace = new(0, 0, 10));
        using WatchProbe stream = new(cluster.Watches());
        await stream.CreateAsync("k");

        Task stopping = cluster.Servers[0].DisposeAsync().AsTask();

        await FailsAsync(StatusCode.Unavailable, "server stopped", stream.NextAsync);
        cluster.Channel().Dispose();
        await stopping;
    }

    [Fact]
    public async Task Calls_are_measured_limited_or_reported_as_unimplemented()
    {
        await using EtcdCluster cluster = await StartAsync();
        using Measurements measurements = new(cluster.Nodes.Id);
        Marshaller<byte[]> raw = new(bytes => bytes, bytes => bytes);
        Method<byte[], byte[]> hash = new(MethodType.Unary, "etcdserverpb.Maintenance", "Hash", raw, raw);

        StatusResponse status = await new Maintenance.MaintenanceClient(cluster.Channel()).StatusAsync(new());
        await FailsAsync(
            StatusCode.InvalidArgument, "request is too large", () => cluster.PutAsync("k", new('v', 1536 << 10)));
        RpcException unknown = await Assert.ThrowsAsync<RpcException>(
            async () => await cluster.Channel().CreateCallInvoker().AsyncUnaryCall(hash, null, default, []));

        Assert.True(status is { Version: "3.6.0", Leader: 1, Header: { MemberId: 1, RaftTerm: > 0, ClusterId: > 0 } });
        Assert.True(status is { DbSize: > 0, DbSizeInUse: > 0 });
        Assert.Equal(StatusCode.Unimplemented, unknown.StatusCode);
        Assert.Equal(
            ["kv etcdserverpb.KV/Put InvalidArgument: 1", "kv etcdserverpb.Maintenance/Status OK: 1"],
            measurements.Counts(MetricNames.EtcdRequestDuration));
        await FailsAsync(StatusCode.FailedPrecondition, "authentication is not enabled", () => cluster.LoginAsync("a"));
    }

    [Fact]
    public async Task A_whole_URL_is_accepted_as_the_authority()
    {
        const byte Headers = 1, Reset = 3, Settings = 4;
        await using EtcdCluster cluster = await StartAsync();
        using TcpClient client = new();
        await client.ConnectAsync(IPAddress.Loopback, cluster.Address().Port);

        // HttpClient cannot send this. In HPACK: GET, http, the path and the authority.
        byte[] fields = [0x82, 0x86, 4, 8, .. "/version"u8, 1, 16, .. "http://node:2379"u8];
        byte[] request =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, Settings, 0, 0, 0, 0, 0,
            0, 0, (byte)fields.Length, Headers, 5, 0, 0, 0, 1, .. fields,
        ];
        await client.GetStream().WriteAsync(request);
        byte[] frame = new byte[9];
        while (frame[3] is not (Headers or Reset))
        {
            await client.GetStream().ReadExactlyAsync(frame);
            await client.GetStream().ReadExactlyAsync(new byte[frame[2]]);
        }

        Assert.Equal(Headers, frame[3]);
    }

    [Fact]
    public async Task Unusable_settings_are_refused()
    {
        await using EtcdCluster cluster = await StartAsync();
        (ReplicaHost host, IPEndPoint endpoint) = (cluster.Nodes[1], AnyPort);

        // snippet: start
        await using EtcdServer server = await EtcdServer.StartAsync(host, new() { Listen = endpoint, Store = "kv" });
        // end

        await Assert.ThrowsAsync<IOException>(
            () => EtcdServer.StartAsync(host, new() { Listen = new(IPAddress.Loopback, server.Address.Port) }));
        await RefusedAsync("loopback", new() { Listen = new(IPAddress.Any, 0) });
        await Assert.ThrowsAsync<Replication.GroupNotFoundException>(
            () => EtcdServer.StartAsync(host, new() { Listen = endpoint, Store = "missing" }));
        await RefusedAsync("policy", new() { Listen = endpoint, PasswordFile = cluster.Passwords });

        async Task RefusedAsync(string text, EtcdServerOptions options) => Assert.Contains(
            text, (await Assert.ThrowsAsync<ArgumentException>(() => EtcdServer.StartAsync(host, options))).Message,
            StringComparison.Ordinal);
    }

    // Keeps a busy machine within the time for retries.
    private sealed class SlowStopwatch : TimeProvider
    {
        public override long GetTimestamp() => base.GetTimestamp() / 10;
    }
}
