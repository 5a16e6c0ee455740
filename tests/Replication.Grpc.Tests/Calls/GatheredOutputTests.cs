using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Replication.Grpc.Serving;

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
            TimeProvider.System,
            CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(60));
        Assert.False(wasOver);
    }

    [Theory]
    [InlineData(20_000, 1, true)]
    [InlineData(20_000, 2, false)]
    [InlineData(Blocks.Bytes, 1, false)]
    public async Task The_server_gets_a_large_block_only_while_it_handles_much_of_a_lone_call(
        int bytes, int calls, bool isLarge)
    {
        Pipe socket = new(new PipeOptions(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
        DefaultConnectionContext connection = new("test") { Transport = new Ends(socket.Reader, new Pipe().Writer) };
        using Blocks blocks = new();
        int meanwhile = 0;
        Task served = GatheredOutput.RunAsync(connection, ReadAsync, blocks, TimeProvider.System, default);

        await socket.Writer.WriteAsync(new byte[bytes]);
        await served;

        Assert.InRange(meanwhile, isLarge ? bytes : Blocks.Bytes, isLarge ? 2 * bytes : Blocks.Bytes);
        Assert.Equal(isLarge ? 0 : 1, blocks.Rented);
        Assert.Equal(Blocks.Bytes, BlockBytes());

        async Task ReadAsync(ConnectionContext _)
        {
            for (int i = 0; i < calls; i++)
            {
                connection.Features.Get<GatheredOutput>()!.CallBegins();
            }

            await connection.Transport.Input.ReadAsync().ConfigureAwait(false);
            meanwhile = BlockBytes();
        }

        int BlockBytes()
        {
            using IMemoryOwner<byte> block = connection.Features.Get<IMemoryPoolFeature>()!.MemoryPool.Rent(2048);
            return block.Memory.Length;
        }
    }

    private static Task ServeAsync(Pipe socket, Func<GatheredOutput, Task> serve)
    {
        DefaultConnectionContext connection = new("test") { Transport = new Ends(new Pipe().Reader, socket.Writer) };
        return GatheredOutput.RunAsync(
            connection,
            _ => serve(connection.Features.Get<GatheredOutput>()!),
            MemoryPool<byte>.Shared,
            TimeProvider.System,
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

    // As the HTTP server's own.
    private sealed class Blocks : MemoryPool<byte>
    {
        public const int Bytes = 4096;

        public override int MaxBufferSize => Bytes;

        /// <summary>Gets how many the test asked for; the pipe of the answers asks for whole ones.</summary>
        public int Rented { get; private set; }

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
        {
            Rented += minBufferSize < Bytes ? 1 : 0;
            return Shared.Rent(Bytes);
        }

        protected override void Dispose(bool disposing)
        {
            // What it rents belongs to the whole process.
        }
    }
}
