using System.Net;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

public sealed class CallPipelineTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly TaskCompletionSource _hungUp = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task Behind_the_last_message_of_a_node_each_call_knows_its_fate_and_the_client_hangs_up()
    {
        await using GrpcListener node = await ScriptedNode.StartAsync(AnswerOneOfTwoAsync);
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", node.Address.Port), new NodeChannelOptions());
        using CallPipeline pipeline = new(channel, TimeProvider.System);

        Task<PipelinedAnswer> first = CallAsync(pipeline, new CallLimits(Patience));
        Task<PipelinedAnswer> second = CallAsync(pipeline, new CallLimits(Patience));

        Assert.Equal(1ul, (await first.WaitAsync(Patience)).Id);
        CallException unseen = await Assert.ThrowsAsync<CallException>(() => second);
        Assert.Equal((StatusCode.Unavailable, true), (unseen.Status.StatusCode, unseen.WasNeverSent));
        await _hungUp.Task.WaitAsync(Patience);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_ended_call_leaves_nothing_with_its_token(bool endsBeforeItIsWatched)
    {
        using CancellationTokenSource longLived = new();
        AwaitedCall call = new();
        call.Keep(new PipelinedAnswer(), revisionOffset: 0);

        // A callback that stayed registered would use the missing pipeline.
        Action watch = () => call.Watch(pipeline: null!, longLived.Token);
        (endsBeforeItIsWatched ? call.Execute + watch : watch + call.Execute)();

        Assert.True(call.Task.IsCompletedSuccessfully);
        Assert.Null(Record.Exception(longLived.Cancel));
    }

    [Fact]
    public async Task The_client_sends_each_write_once_with_its_original_bytes()
    {
        List<int> received = [];
        await using GrpcListener node = await ScriptedNode.StartAsync(async (calls, answers, _) =>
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

        Replication.KeyValueWriteResult[] results = await Task.WhenAll(Enumerable.Range(0, 100).Select(i =>
        {
            reused[0] = (byte)i;
            return client.KeyValueStore("orders").TryPutAsync(reused, reused).AsTask();
        }));

        Assert.All(results, result => Assert.Equal(Replication.WriteOutcome.Committed, result.Outcome));
        Assert.Equal(Enumerable.Range(0, 100), received.Order());
    }

    [Fact]
    public async Task An_abandoned_call_is_not_sent_and_later_calls_still_know_whether_they_began()
    {
        List<ulong> received = [];
        await using GrpcListener node = await ScriptedNode.StartAsync(async (calls, answers, _) =>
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

        Task abandoned = CallAsync(pipeline, new(Patience, new CancellationToken(canceled: true)));
        Task begun = CallAsync(pipeline, new(Patience));
        Task unseen = CallAsync(pipeline, new(Patience));
        mayConnect.Set();

        await Assert.ThrowsAsync<OperationCanceledException>(() => abandoned);
        Assert.False((await Assert.ThrowsAsync<CallException>(() => begun)).WasNeverSent);
        Assert.True((await Assert.ThrowsAsync<CallException>(() => unseen)).WasNeverSent);
        Assert.Equal([2ul, 3ul], received);
    }

    [Fact]
    public async Task The_response_to_a_canceled_call_does_not_reach_the_next_one()
    {
        TaskCompletionSource received = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using GrpcListener node = await ScriptedNode.StartAsync(async (calls, answers, _) =>
        {
            await calls.MoveNext();
            ulong first = calls.Current.Id;
            received.SetResult();
            await calls.MoveNext();
            await answers.WriteAsync(new PipelinedAnswer { Id = first, Write = new() { DataCopies = 1 } });
            await answers.WriteAsync(new PipelinedAnswer { Id = calls.Current.Id, Write = new() { DataCopies = 2 } });
            await Record.ExceptionAsync(() => calls.MoveNext());
        });
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", node.Address.Port), new NodeChannelOptions());
        using CallPipeline pipeline = new(channel, TimeProvider.System);
        using CancellationTokenSource cancel = new();
        Task canceled = CallAsync(pipeline, new(Patience, cancel.Token));
        await received.Task.WaitAsync(Patience);

        await cancel.CancelAsync();

        await Assert.ThrowsAsync<OperationCanceledException>(() => canceled);
        Assert.Equal(2, (await CallAsync(pipeline, new(Patience))).Write.DataCopies);
    }

    [Fact]
    public async Task A_first_attempt_with_an_unknown_outcome_is_resent_under_its_stamp()
    {
        List<RequestId> stamps = [];
        await using GrpcListener node = await ScriptedNode.StartAsync(async (calls, answers, _) =>
        {
            await foreach (PipelinedCall call in calls.ReadAllAsync())
            {
                stamps.Add(call.Put.Request);
                ReplicationError unknown = new() { Outcome = WriteOutcome.Indeterminate };
                await answers.WriteAsync(stamps.Count == 2
                    ? new() { Id = call.Id, Failure = new() { Code = (int)StatusCode.Unavailable, Error = unknown } }
                    : new() { Id = call.Id, Write = new() { Header = new() { Group = "kv" } } });
            }
        });
        using LossyClient client = new(node.Address, new FrozenTimestamps());
        await client.Caller.CallAsync(KeyValueMethods.Put, new() { Group = "kv" }, default).WaitAsync(Patience);
        client.Stamps.Learn(new() { Bases = { ["kv"] = new() { History = 7, Position = 1 } } });

        RemoteResult<WriteResponse> result =
            await client.Caller.CallAsync(KeyValueMethods.Put, new() { Group = "kv" }, default).WaitAsync(Patience);

        Assert.True(result is { Response: not null, MayHaveEntered: true });
        Assert.Equal((7, false), (stamps[1].BasisHistory, stamps[1].Resent));
        Assert.Equal(new(stamps[1]) { Resent = true }, stamps[2]);
    }

    private static Task<PipelinedAnswer> CallAsync(CallPipeline pipeline, CallLimits limits)
    {
        AwaitedCall call = new();
        Assert.True(pipeline.TryStart(new(), call, limits));
        return call.Task;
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

    // Neither the node's check nor the basis gets old, so a call needs no wait before it is sent.
    private sealed class FrozenTimestamps : TimeProvider
    {
        public override long GetTimestamp() => 0;
    }
}
