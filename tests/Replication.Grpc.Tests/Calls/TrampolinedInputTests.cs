using System.Buffers;
using System.IO.Pipelines;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Wire;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Calls;

public sealed class TrampolinedInputTests
{
    private readonly Pipe _socket =
        new(new PipeOptions(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));

    private readonly Clock _clock = new();

    [Theory]
    [InlineData(Trampoline.BytesMax, true, true)]
    [InlineData(Trampoline.BytesMax + 1, true, false)]
    [InlineData(1, false, false)]
    public async Task Only_a_few_bytes_of_a_lone_call_are_kept(int bytes, bool isLone, bool isKept) =>
        Assert.Equal(isKept, await IsKeptAsync(new TrampolinedInput(_socket.Reader, () => isLone, _clock), bytes));

    [Fact]
    public async Task A_thread_rests_from_a_client_for_as_long_as_it_has_worked_for_it()
    {
        TrampolinedInput input = new(_socket.Reader, () => true, _clock);
        Assert.True(await IsKeptAsync(input, takes: 100));

        _clock.Now += 99;
        Assert.False(await IsKeptAsync(input));

        _clock.Now += 1;
        Assert.True(await IsKeptAsync(input));
    }

    [Fact]
    public async Task What_breaks_the_connection_reaches_the_reader()
    {
        ValueTask<ReadResult> read = new TrampolinedInput(_socket.Reader, () => true, _clock).ReadAsync();

        await _socket.Writer.CompleteAsync(new IOException("reset"));

        await Assert.ThrowsAsync<IOException>(read.AsTask);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_large_message_whose_last_byte_comes_alone_is_read_by_a_pool_thread(bool readsAll)
    {
        ArrayBufferWriter<byte> frame = new();
        MessageFrame.Write(new byte[Trampoline.BytesMax], RawMarshaller.Instance, frame);
        await _socket.Writer.WriteAsync(frame.WrittenMemory[..^1]);
        MessageReader<ReadOnlyMemory<byte>> reader = new(_socket.Reader, RawMarshaller.Instance, 1 << 20);
        Task<bool> isKept = IsOpenAfterAsync(readsAll ? reader.ReadAllAsync([], default) : reader.ReadAsync(default));

        await Task.Run(() =>
        {
            using Trampoline.Scope scope = Trampoline.Open();
            Assert.True(_socket.Writer.WriteAsync(frame.WrittenMemory[^1..]).AsTask().IsCompleted);
        });

        Assert.False(await isKept);
    }

    private static async Task<bool> IsOpenAfterAsync(ValueTask<bool> read) =>
        !await read.ConfigureAwait(false) || Trampoline.IsOpen;

    private async Task<bool> IsKeptAsync(TrampolinedInput input, int bytes = 1, long takes = 0)
    {
        Task<bool> isKept = ReadAsync();
        await _socket.Writer.WriteAsync(new byte[bytes]);
        return await isKept;

        async Task<bool> ReadAsync()
        {
            input.AdvanceTo((await input.ReadAsync().ConfigureAwait(false)).Buffer.End);
            _clock.Now += takes;
            return Trampoline.IsOpen;
        }
    }

    private sealed class Clock : TimeProvider
    {
        public long Now { get; set; }

        public override long GetTimestamp() => Now;
    }
}
