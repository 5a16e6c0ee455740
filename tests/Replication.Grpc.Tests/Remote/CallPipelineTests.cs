using System.Net;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

public sealed class CallPipelineTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly TaskCompletionSource _hungUp = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task Behind_the_last_message_of_a_node_each_call_knows_its_fate_and_the_client_hangs_up()
    {
        await using GrpcListener node = await OlderNode.StartAsync(AnswerOneOfTwoAsync);
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", node.Address.Port), new NodeChannelOptions());
        using CallPipeline pipeline = new(channel, TimeProvider.System);

        Task<PipelinedAnswer> first = pipeline.TryCall(new PipelinedCall(), new CallLimits(Patience))!;
        Task<PipelinedAnswer> second = pipeline.TryCall(new PipelinedCall(), new CallLimits(Patience))!;

        Assert.Equal(1ul, (await first.WaitAsync(Patience)).Id);
        CallException unseen = await Assert.ThrowsAsync<CallException>(() => second);
        Assert.Equal((StatusCode.Unavailable, true), (unseen.Status.StatusCode, unseen.WasNeverSent));
        await _hungUp.Task.WaitAsync(Patience);
    }

    [Fact]
    public async Task The_client_falls_back_to_Pipeline_and_sends_each_write_once_with_its_original_bytes()
    {
        List<int> received = [];
        await using GrpcListener node = await OlderNode.StartAsync(async (calls, answers, _) =>
        {
            await foreach (PipelinedCall call in calls.ReadAllAsync())
            {
                received.Add(call.Put.Value[0]);
                WriteResponse response = new() { Header = new(), Outcome = WriteOutcome.Committed };
                await answers.WriteAsync(new PipelinedAnswer { Id = call.Id, Write = response });
            }
        });
        using ReplicationClient client = new(new()
        {
            Endpoints = { node.Address }, CallTimeout = Patience, ConnectTimeout = Patience, ConnectionsPerNode = 1,
        });
        byte[] reused = [0];

        Kv.KeyValueWriteResult[] results = await Task.WhenAll(Enumerable.Range(0, 100).Select(i =>
        {
            reused[0] = (byte)i;
            return client.KeyValueStore("orders").PutAsync(reused, reused).AsTask();
        }));

        Assert.All(results, result => Assert.Equal(Primitives.WriteOutcome.Committed, result.Outcome));
        Assert.Equal(Enumerable.Range(0, 100), received.Order());
    }

    [Fact]
    public async Task An_abandoned_call_is_not_sent_and_later_calls_still_know_whether_they_began()
    {
        List<ulong> received = [];
        await using GrpcListener node = await OlderNode.StartAsync(async (calls, answers, _) =>
        {
            while (received.Count < 2 && await calls.MoveNext())
            {
                received.Add(calls.Current.Id);
            }

            await answers.WriteAsync(new PipelinedAnswer { Begun = 1 });
            await Record.ExceptionAsync(() => calls.MoveNext());
        });
        using ManualResetEventSlim mayConnect = new();
        NodeChannelOptions options =
            new() { Resolver = new(_ => mayConnect.Wait(Patience) ? [IPAddress.Loopback] : []) };
        using NodeChannel channel = new(new DnsEndPoint("node", node.Address.Port), options);
        using CallPipeline pipeline = new(channel, TimeProvider.System);

        Task abandoned = pipeline.TryCall(new(), new(Patience, new CancellationToken(canceled: true)))!;
        Task begun = pipeline.TryCall(new(), new(Patience))!;
        Task unseen = pipeline.TryCall(new(), new(Patience))!;
        mayConnect.Set();

        await Assert.ThrowsAsync<OperationCanceledException>(() => abandoned);
        Assert.False((await Assert.ThrowsAsync<CallException>(() => begun)).WasNeverSent);
        Assert.True((await Assert.ThrowsAsync<CallException>(() => unseen)).WasNeverSent);
        Assert.Equal([2ul, 3ul], received);
    }

    // It never ends the stream itself.
    private async Task AnswerOneOfTwoAsync(
        IAsyncStreamReader<PipelinedCall> calls, IServerStreamWriter<PipelinedAnswer> answers, ServerCallContext _)
    {
        await calls.MoveNext();
        await calls.MoveNext();
        await answers.WriteAsync(new PipelinedAnswer { Id = 1, Write = new WriteResponse() });
        await answers.WriteAsync(new PipelinedAnswer { Begun = 1 });
        await Record.ExceptionAsync(() => calls.MoveNext());
        _hungUp.SetResult();
    }
}
