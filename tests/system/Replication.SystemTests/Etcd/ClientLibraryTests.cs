using System.Collections.Concurrent;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
[Trait("Size", "Full")]
public sealed class ClientLibraryTests(EtcdCluster cluster) : IClassFixture<EtcdCluster>
{
    private static readonly string Programs = Path.Combine(AppContext.BaseDirectory, "Etcd/clients");

    [Fact]
    public async Task Go_mutexes_elections_and_transactional_memory()
    {
        ToolResult result = await Tool.RunAsync("env",
            [
                "GO111MODULE=off", "GOPATH=/usr/share/gocode", "CGO_ENABLED=0",
                "go", "run", $"{Programs}/concurrency.go", .. cluster.Urls,
            ],
            minutes: 10);

        result.AssertSuccess();
        Assert.Equal(["mutex: 80", "stm: 80", "leader: first", "leader: renamed", "leader: second"], result.Lines);
    }

    [Theory]
    [InlineData("grpc_client.py")]
    [InlineData("gateway_client.py")]
    public async Task Python_keys_transactions_watches_leases_and_locks(string program) =>
        (await Tool.RunAsync(Tool.Python, [$"{Programs}/{program}", $"{cluster.Ports[0]}"])).AssertSuccess();

    [Fact]
    public async Task Dotnet_etcd_keys_transactions_watches_and_leases()
    {
        using EtcdClient client = new(
            cluster.Endpoints, configureChannelOptions: options => options.Credentials = ChannelCredentials.Insecure);
        ByteString key = ByteString.CopyFromUtf8("dotnet/a");
        long revision = (await client.PutAsync("dotnet/a", "1")).Header.Revision;
        ConcurrentQueue<WatchResponse> watched = new();
        client.Watch(
            new WatchRequest { CreateRequest = new() { Key = key, StartRevision = revision } },
            (WatchResponse response) => watched.Enqueue(response));
        long lease = (await client.LeaseGrantAsync(new() { TTL = 8 })).ID;
        using CancellationTokenSource stop = new();
        Task renewing = client.LeaseKeepAlive(lease, stop.Token);
        TxnRequest attach = new()
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, ModRevision = revision } },
            Success = { new RequestOp { RequestPut = new() { Key = key, IgnoreValue = true, Lease = lease } } },
        };

        Assert.True((await client.TransactionAsync(attach)).Succeeded);
        Assert.False((await client.TransactionAsync(attach)).Succeeded);
        await Task.Delay(TimeSpan.FromSeconds(12));
        Assert.Equal("1", Assert.Single(await client.GetRangeValAsync("dotnet/")).Value);
        await stop.CancelAsync();
        await Record.ExceptionAsync(() => renewing);
        await Wait.PassesAsync(async () =>
        {
            Assert.Empty((await client.GetAsync("dotnet/a")).Kvs);
            Assert.Equal(["Put", "Put", "Delete"], watched.SelectMany(each => each.Events).Select(e => $"{e.Type}"));
        });
    }
}
