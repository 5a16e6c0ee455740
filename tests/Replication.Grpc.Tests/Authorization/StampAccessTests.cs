using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Authorization;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using RequestId = Replication.Grpc.Api.V1.RequestId;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

public sealed class StampAccessTests : GuardedNodeTest
{
    [Fact]
    public async Task A_result_is_replayed_only_to_its_principal_and_for_its_command()
    {
        await Wait.UntilAsync(() => !Local.WriteBasis.IsNone);
        await Local.PutAsync("app/a", Card);
        KeyValue.KeyValueClient raw = new(RawChannel());
        RequestId stamp = new() { SessionId = RequestId.StampSession, Writer = 7, Sequence = 1 };
        (stamp.BasisHistory, stamp.BasisPosition) = Local.WriteBasis;

        TxnResponse first = await TakeAsync("root", "app/a");
        await Local.PutAsync("app/a", "later");
        stamp.Resent = true;

        Assert.Equal(first.Results, (await TakeAsync("root", "app/a")).Results);
        await Assert.ThrowsAsync<RpcException>(() => TakeAsync("app", "app/a"));
        await Assert.ThrowsAsync<RpcException>(() => TakeAsync("root", "app/b"));
        Assert.Equal("later", await Local.GetStringAsync("app/a"));

        Task<TxnResponse> TakeAsync(string subject, string name)
        {
            ByteString key = ByteString.CopyFromUtf8(name);
            TxnOp[] steps = [new() { Get = key }, new() { Put = new() { Key = key } }];
            return raw.TxnAsync(new() { Group = "kv", Request = stamp, Then = { steps } }, Bearer(subject))
                .ResponseAsync;
        }
    }

    // A route that dropped its stamp would execute each resend.
    [Fact]
    public async Task Every_write_route_checks_its_stamp()
    {
        await Wait.UntilAsync(() => !Local.WriteBasis.IsNone);
        await Wait.UntilAsync(() => !Cluster[1].ReplicatedLog("log").WriteBasis.IsNone);
        await Local.PutAsync("app/a", Card);
        long lease = (await Local.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;

        await foreach ((string route, RpcException? failure) in
            Remote.StampedRequests.SendAllAsync(RawChannel().CreateCallInvoker(), "log", lease, Bearer("root")))
        {
            Assert.True(
                failure is not null && Grpc.Api.ErrorDetails.Find(failure)
                    is { Reason: RejectReason.StampRefused, Outcome: WriteOutcome.Rejected },
                $"{route}: {failure?.Status}");
        }
    }

    [Fact]
    public async Task A_stamp_needs_no_write_right()
    {
        await Local.PutAsync("app/a", Card);

        TransactionResult result = await As("support").KeyValueStore("kv")
            .CommitAsync(new KeyValueTransaction().Then(TxnOperation.Get("app/a")));

        Assert.True(result.Succeeded);
    }
}
