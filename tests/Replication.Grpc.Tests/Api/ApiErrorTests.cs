using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Tests.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

public sealed class ApiErrorTests
{
    private static readonly PutRequest Put = new() { Group = MemoryHost.Group, Key = ByteString.CopyFrom(1) };

    [Fact]
    public async Task An_internal_argument_exception_is_neither_an_invalid_argument_nor_a_rejection()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        node.Host.OnRead = () => new ArgumentException("A bug.");
        node.Host.AfterWrite = _ => throw new ArgumentException("A bug.");
        node.Host.OnChange = (_, _) => throw new ArgumentException("A bug.");
        Task[] calls =
        [
            node.Channel.UnaryAsync(KeyValueMethods.Get, new() { Group = Put.Group, Key = Put.Key }, default),
            node.Channel.UnaryAsync(KeyValueMethods.Put, Put, default),
            node.Channel.UnaryAsync(MembershipMethods.ChangeMembers, new() { Group = Put.Group }, default),
        ];
        foreach (Task call in calls)
        {
            CallException error = await Assert.ThrowsAsync<CallException>(() => call);
            Assert.Equal((StatusCode.Unknown, null), (error.StatusCode, ErrorDetails.Find(error)));
        }

        using ReplicationClient client = new(new() { Endpoints = { node.Channel.Address } });
        KeyValueWriteResult result = await client.KeyValueStore(Put.Group).TryPutAsync(Put.Key.Memory, default);
        Assert.Equal((Replication.WriteOutcome.Indeterminate, 2), (result.Outcome, node.Host.Executed));
    }

    [Fact]
    public async Task A_session_whose_opening_has_an_unknown_outcome_is_not_reported_as_rejected()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        node.Host.OnWrite = () => throw new Replication.SessionRefusedException("Unknown outcome.", default, default);

        CallException error = await Assert.ThrowsAsync<CallException>(
            () => node.Channel.UnaryAsync(KeyValueMethods.OpenSession, new() { Group = Put.Group }, default));

        Assert.Equal(WriteOutcome.Indeterminate, ErrorDetails.Find(error)!.Outcome);
    }

    [Theory]
    [InlineData(RejectReason.MemoryFull, "MemoryLimitBytes.*Delete keys")]
    [InlineData(RejectReason.DiskFull, "DiskReserveBytes.*add space")]
    [InlineData(RejectReason.LogFull, "LogBytesMax.*checkpoint")]
    [InlineData(RejectReason.Overloaded, "65536 waiting writes.*backoff")]
    internal async Task An_exhausted_resource_is_reported_with_limit_and_remedy(RejectReason reason, string pattern)
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        node.Host.OnWrite = () => MemoryHost.Rejected((Replication.RejectReason)reason, leader: 1);

        CallException error =
            await Assert.ThrowsAsync<CallException>(() => node.Channel.UnaryAsync(KeyValueMethods.Put, Put, default));

        Assert.Equal((StatusCode.ResourceExhausted, reason), (error.StatusCode, ErrorDetails.Find(error)!.Reason));
        Assert.Matches(pattern, error.Status.Detail);
    }
}
