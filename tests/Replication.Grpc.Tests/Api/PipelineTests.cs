using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Many calls over one stream, as a client in any language makes them.</summary>
[Trait("Size", "Large")]
public class PipelineTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);
    private readonly List<PipelinedAnswer> _answers = [];

    [Fact]
    public async Task Calls_are_answered_as_they_end_each_by_its_number()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        TaskCompletionSource first = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int writes = 0;
        node.Host.AfterWrite = _ => Interlocked.Increment(ref writes) == 1 ? first.Task : Task.CompletedTask;
        using PipelineStream stream = await OpenAsync(node);

        await SendAsync(stream, Put(7), Put(8), new PipelinedCall { Id = 9 }, Put(10, group: "nope"));
        await ReadAsync(stream, 3);
        Assert.Equal([8ul, 9ul, 10ul], _answers.Select(a => a.Id).Order());
        Assert.Equal(WriteOutcome.Committed, AnswerTo(8).Write.Outcome);
        Assert.Equal((int)StatusCode.Unimplemented, AnswerTo(9).Failure.Code);
        Assert.Equal(((int)StatusCode.NotFound, RejectReason.UnknownGroup, WriteOutcome.Rejected),
            (AnswerTo(10).Failure.Code, AnswerTo(10).Failure.Error.Reason, AnswerTo(10).Failure.Error.Outcome));

        first.SetResult();
        await ReadAsync(stream, 4);
        Assert.Equal(WriteOutcome.Committed, AnswerTo(7).Write.Outcome);
    }

    [Fact]
    public async Task A_call_whose_time_is_up_ends_and_the_stream_goes_on()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        node.Host.AfterWrite = token => Task.Delay(Timeout.Infinite, token);
        using PipelineStream stream = await OpenAsync(node);

        PipelinedCall hasty = Put(1);
        hasty.TimeoutMs = 1;
        await SendAsync(stream, hasty);
        await ReadAsync(stream, 1);
        Assert.Equal((int)StatusCode.DeadlineExceeded, AnswerTo(1).Failure.Code);
        Assert.Null(AnswerTo(1).Failure.Error);

        await SendAsync(stream, new PipelinedCall { Id = 2, Get = new GetRequest { Group = "orders", Key = Key } });
        await ReadAsync(stream, 2);
        Assert.True(AnswerTo(2).Get.Found);
    }

    [Fact]
    public async Task A_stream_on_which_nothing_is_said_for_long_stays_open()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        TaskCompletionSource slow = new(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Host.AfterWrite = _ => slow.Task;
        using PipelineStream stream = await OpenAsync(node);
        await SendAsync(stream, Put(1));

        // The server gives a client that owes it a body five seconds.
        await Task.Delay(TimeSpan.FromSeconds(8));
        slow.SetResult();
        await ReadAsync(stream, 1);
        Assert.Equal(WriteOutcome.Committed, AnswerTo(1).Write.Outcome);
    }

    [Fact]
    public async Task A_node_that_stops_answers_what_it_has_begun_and_says_how_much_that_was()
    {
        await using ServedNode node =
            await new ServedNode(1, _members, configure: o => o.StopGrace = TimeSpan.FromSeconds(10)).StartAsync();
        TaskCompletionSource executed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Host.AfterWrite = token =>
        {
            executed.TrySetResult();
            return Task.Delay(Timeout.Infinite, token);
        };
        using PipelineStream stream = await OpenAsync(node);
        await SendAsync(stream, Put(1));
        await executed.Task.WaitAsync(Patience);

        Task stopped = node.Transport.DisposeAsync().AsTask();
        await ReadAsync(stream, 2);
        Assert.Equal([1ul, 0ul], _answers.Select(a => a.Id));
        Assert.Equal((int)StatusCode.Unavailable, _answers[0].Failure.Code);
        Assert.Equal(1ul, _answers[1].Begun);
        Assert.False(await stream.Items.ReadAsync([], CancellationToken.None).AsTask().WaitAsync(Patience));
        await stopped.WaitAsync(Patience);
    }

    [Theory]
    [InlineData("has ended its side")]
    [InlineData("resets")]
    [InlineData("stays")]
    public async Task A_node_that_stops_keeps_the_stream_until_the_client_hangs_up_or_is_late(string client)
    {
        TimeSpan linger = TimeSpan.FromMilliseconds(250);
        TimerWatch time = new(linger);
        InMemoryPipeline pipeline = new();
        await pipeline.Calls.WriteAsync([Put(1)]);
        if (client == "has ended its side")
        {
            pipeline.Calls.Complete();
        }

        Task serving = pipeline.ServeAsync(new MemoryHost(1, 1), time, new CancellationToken(canceled: true));
        await time.Armed;

        PipelinedAnswer last = await pipeline.Answers.ReadAsync().AsTask().WaitAsync(Patience);
        Assert.Equal(new PipelinedAnswer { Begun = 0 }, last);
        Assert.False(await EndsWithinAsync(serving, 50));
        if (client == "resets")
        {
            pipeline.Calls.Complete(new IOException("reset"));
        }
        else
        {
            time.Advance(linger);
        }

        await serving.WaitAsync(Patience);
        Assert.False(pipeline.Answers.TryRead(out _), "A call behind the last answer was answered.");
    }

    [Fact]
    public async Task A_message_may_hold_no_calls_or_more_than_the_node_runs_at_once()
    {
        await using ServedNode node = await new ServedNode(1, _members).StartAsync();
        using PipelineStream stream = await OpenAsync(node);

        await SendAsync(stream);
        await SendAsync(stream, [.. Enumerable.Range(1, 5000).Select(id => Put((ulong)id))]);
        await ReadAsync(stream, 5000);

        Assert.Equal(Enumerable.Range(1, 5000), _answers.Select(answer => (int)answer.Id).Order());
        Assert.Equal(5000, node.Host.Executed);
    }

    private static ByteString Key => ByteString.CopyFromUtf8("k");

    private static PipelinedCall Put(ulong id, string group = "orders") => new()
    {
        Id = id, Put = new PutRequest { Group = group, Key = Key, Value = ByteString.CopyFromUtf8("v") },
    };

    private static Task<PipelineStream> OpenAsync(ServedNode node) =>
        PipelineStream.OpenAsync(node.Channel, default).WaitAsync(Patience);

    private static Task SendAsync(PipelineStream stream, params List<PipelinedCall> calls) =>
        stream.Items.WriteAsync(calls);

    private PipelinedAnswer AnswerTo(ulong id) => Assert.Single(_answers, a => a.Id == id);

    private async Task ReadAsync(PipelineStream stream, int count)
    {
        while (_answers.Count < count)
        {
            Assert.True(await stream.Items.ReadAsync(_answers, CancellationToken.None).AsTask()
                .WaitAsync(Patience));
        }
    }
}
