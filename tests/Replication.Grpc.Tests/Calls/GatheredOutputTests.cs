using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Replication.Grpc.Buffering;

namespace Replication.Grpc.Tests.Calls;

public sealed class GatheredOutputTests
{
    [Fact]
    public async Task The_answer_of_a_lone_call_has_left_when_it_is_flushed()
    {
        Pipe socket = new();
        await ServeAsync(socket, async output =>
        {
            output.CallBegins();
            await output.Output.WriteAsync("one"u8.ToArray());
            Assert.Equal("one", Taken(socket.Reader));
            await output.Output.WriteAsync("two"u8.ToArray());
            Assert.Equal("two", Taken(socket.Reader));
        });
    }

    [Fact]
    public async Task The_answers_of_several_calls_leave_on_a_pool_thread_and_all_of_them_before_the_end()
    {
        Pipe socket = new();
        await ServeAsync(socket, async output =>
        {
            output.CallBegins();
            output.CallBegins();
            using ManualResetEventSlim ran = new();
            int thread = 0;
            output.Schedule(_ =>
            {
                thread = Environment.CurrentManagedThreadId;
                ran.Set();
            }, null);
            Assert.True(ran.Wait(TimeSpan.FromSeconds(30)));
            Assert.NotEqual(Environment.CurrentManagedThreadId, thread);
            for (int i = 0; i < 100; i++)
            {
                await output.Output.WriteAsync("answer"u8.ToArray());
            }
        });
        Assert.Equal(string.Concat(Enumerable.Repeat("answer", 100)), Taken(socket.Reader));
    }

    [Fact]
    public async Task A_server_that_answers_a_client_who_is_gone_learns_it()
    {
        Pipe socket = new();
        await ServeAsync(socket, async output =>
        {
            await socket.Reader.CompleteAsync();
            await output.Output.WriteAsync("lost"u8.ToArray());
            Assert.True((await output.Output.WriteAsync("lost"u8.ToArray())).IsCompleted);
        });
    }

    [Fact]
    public async Task What_is_done_for_a_client_learns_that_it_is_gone()
    {
        DefaultConnectionContext connection =
            new("test") { Transport = new Ends(new Pipe().Reader, new Pipe().Writer) };
        bool wasOver = true;
        await GatheredOutput.RunAsync(
            connection,
            _ =>
            {
                CancellationToken ended = connection.Features.Get<GatheredOutput>()!.Ended;
                wasOver = ended.IsCancellationRequested;
                connection.Abort();
                return Task.Delay(Timeout.Infinite, ended).ContinueWith(_ => { }, TaskScheduler.Default);
            },
            MemoryPool<byte>.Shared,
            CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(60));
        Assert.False(wasOver);
    }

    private static Task ServeAsync(Pipe socket, Func<GatheredOutput, Task> serve)
    {
        DefaultConnectionContext connection = new("test") { Transport = new Ends(new Pipe().Reader, socket.Writer) };
        return GatheredOutput.RunAsync(
            connection,
            _ => serve(connection.Features.Get<GatheredOutput>()!),
            MemoryPool<byte>.Shared,
            CancellationToken.None);
    }

    private static string Taken(PipeReader reader)
    {
        Assert.True(reader.TryRead(out ReadResult result));
        string text = System.Text.Encoding.ASCII.GetString(result.Buffer.ToArray());
        reader.AdvanceTo(result.Buffer.End);
        return text;
    }

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
