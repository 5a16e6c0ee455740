using Grpc.Core;
using Grpc.Net.Client;
using Replication.Grpc;
using Replication.Grpc.Api;
using Replication.Grpc.Tests.Remote;
using Replication.Primitives;
using Wire = Replication.Grpc.Api.V1;

namespace Replication.SystemTests.Upgrades;

[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class ReleasedStampTests(ITestOutputHelper output) : UpgradeTestBase(output, "4b21e51e")
{
    [Fact]
    public async Task Release_0_3_rejects_every_stamped_write_and_serves_this_client()
    {
        await UseOneFounderAsync();
        await Cluster.Nodes.StartAllAsync();
        using ReplicationClient client = ConnectPatiently(1);
        await client.CreateStoreAsync("log", GroupKind.ReplicatedLog);
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        long lease = (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        Assert.Equal(1, (await client.ReplicatedLog("log").AppendAsync(new byte[1])).Position);
        using GrpcChannel channel = GrpcChannel.ForAddress(
            Cluster.Nodes.Addresses[1], new() { HttpHandler = new SocketsHttpHandler { UseProxy = false } });

        await foreach ((string route, RpcException? failure) in
            StampedRequests.SendAllAsync(channel.CreateCallInvoker(), "log", lease))
        {
            Assert.True(
                failure is not null && (failure.StatusCode == StatusCode.Unimplemented || ErrorDetails.Find(failure)
                    is { Reason: Wire.RejectReason.InvalidArgument, Outcome: Wire.WriteOutcome.Rejected }),
                $"{route}: {failure?.Status}");
        }

        Assert.Null(await store.GetStringAsync("stamped"));
        Assert.True(await store.RevokeLeaseAsync(lease));
        Assert.Equal(2, (await client.ReplicatedLog("log").AppendAsync(new byte[1])).Position);
    }
}
