using System.IO.Pipelines;
using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Api;

/// <summary>Which thread serves the calls of a stream. These fail with an HTTP server whose insides have changed: it
/// then still answers, by more threads.</summary>
public sealed class LoneCallTests
{
    // A call that comes before the server waits for it again is found by a pool thread.
    private const int Calls = 200;
    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");

    [Theory]
    [InlineData(100, true)]
    [InlineData(24_000, true)]
    [InlineData(40_000, false)]
    public async Task A_small_write_is_begun_by_the_thread_that_read_it(int bytes, bool isKept)
    {
        await using ServedNode node = await new ServedNode(1, TestNode.Members(3)).StartAsync();
        int kept = 0;
        node.Host.OnWrite = () =>
        {
            Interlocked.Add(ref kept, Trampoline.IsOpen ? 1 : 0);
            return null;
        };

        await CallAsync(node, () => new PipelinedCall
        {
            Put = new PutRequest { Group = MemoryHost.Group, Key = Key, Value = ByteString.CopyFrom(new byte[bytes]) },
        });

        Assert.Equal((Calls, isKept), (node.Host.Executed, kept > 0));
    }

    [Fact]
    public async Task A_read_never_is_because_it_may_wait_for_the_disk()
    {
        await using ServedNode node = await new ServedNode(1, TestNode.Members(3)).StartAsync();
        List<bool> kept = [];
        node.Host.OnRead = () =>
        {
            kept.Add(Trampoline.IsOpen);
            return null;
        };

        await CallAsync(node, () => new PipelinedCall { Get = new GetRequest { Group = MemoryHost.Group, Key = Key } });

        Assert.Equal(Enumerable.Repeat(false, Calls), kept);
    }

    [Fact]
    public async Task The_answer_to_a_small_write_is_sent_by_the_thread_that_ended_it()
    {
        await using ServedNode node = await new ServedNode(1, TestNode.Members(3)).StartAsync();
        using CallPipeline pipeline = new(node.Channel, TimeProvider.System);
        bool hasLeftInPlace = false;
        for (int i = 0; i < Calls && !hasLeftInPlace; i++)
        {
            TaskCompletionSource begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
            TaskCompletionSource end = new();
            node.Host.AfterWrite = _ =>
            {
                begun.SetResult();
                return end.Task;
            };
            Task<PipelinedAnswer> answer = pipeline.TryCall(
                new PipelinedCall { Put = new PutRequest { Group = MemoryHost.Group, Key = Key } }, default)!;
            await begun.Task;
            hasLeftInPlace = await Task.Run(() => IsAnswerKept(end, answer));
            await answer;
        }

        Assert.True(hasLeftInPlace);
    }

    [Fact]
    public async Task A_write_is_alone_if_it_comes_before_the_last_answer_has_returned_from_being_sent()
    {
        MemoryHost host = new(1, 1);
        TaskCompletionSource end = new();
        List<bool> kept = [];
        host.AfterWrite = _ =>
        {
            kept.Add(Trampoline.IsOpen);
            return end.Task;
        };
        PipeOptions inline = new(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false);
        (Pipe calls, Pipe answers) = (new(inline), new(inline));
        Task serving = PipedPipeline.ServeAsync(host, calls.Reader, answers.Writer);
        async Task CallAgainAsync()
        {
            await answers.Reader.ReadAsync().ConfigureAwait(false);
            await PutAsync(calls.Writer, id: 2).ConfigureAwait(false);
        }

        Task calling = CallAgainAsync();
        await Task.Run(() => PutAsync(calls.Writer, id: 1));
        await Task.Run(end.SetResult);
        await calling;
        await calls.Writer.CompleteAsync();
        await serving.WaitAsync(TimeSpan.FromSeconds(60));

        Assert.Equal([true, true], kept);
    }

    // As the thread of a socket does.
    private static Task<FlushResult> PutAsync(PipeWriter calls, ulong id)
    {
        PipelinedCall call = new() { Id = id, Put = new PutRequest { Group = MemoryHost.Group, Key = Key } };
        MessageFrame.Write(call, KeyValueMethods.Pipeline.RequestMarshaller, calls);
        using (Trampoline.Open())
        {
            return calls.FlushAsync().AsTask();
        }
    }

    // Within a scope of the test's own, what is kept on this thread has to wait for it: a pool thread would send it.
    private static bool IsAnswerKept(TaskCompletionSource end, Task answer)
    {
        using (Trampoline.Open())
        {
            end.SetResult();
            return !SpinWait.SpinUntil(() => answer.IsCompleted, TimeSpan.FromSeconds(2));
        }
    }

    private static async Task CallAsync(ServedNode node, Func<PipelinedCall> call)
    {
        using CallPipeline pipeline = new(node.Channel, TimeProvider.System);
        for (int i = 0; i < Calls; i++)
        {
            await pipeline.TryCall(call(), new CallOptions { Timeout = TimeSpan.FromSeconds(60) })!;
        }
    }
}
