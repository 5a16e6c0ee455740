using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Wire;

public class BatchWriterTests
{
    private readonly List<int> _writes = [];
    private readonly Queue<TaskCompletionSource> _running = new();
    private readonly BatchWriter<BytesValue> _writer;
    private bool _hasFailed;

    public BatchWriterTests()
    {
        _writer = new BatchWriter<BytesValue>(WriteAsync, () => _hasFailed = true);
    }

    [Fact]
    public void Nothing_leaves_before_the_writer_opens_and_then_all_at_once()
    {
        Add(3);
        Assert.Empty(_writes);
        _writer.Open();
        Assert.Equal([3], _writes);
        Assert.False(_writer.TryCancel());
    }

    [Fact]
    public void What_comes_while_a_write_runs_leaves_together_with_the_next()
    {
        _writer.Open();
        Add(1);
        Add(2);
        Assert.Equal([1], _writes);
        _running.Dequeue().SetResult();

        // Where the writer goes on is not for the test to say.
        Assert.True(SpinWait.SpinUntil(() => _running.Count == 1, TimeSpan.FromSeconds(60)));
        Assert.Equal([1, 2], _writes);
    }

    [Fact]
    public async Task Closed_it_tells_how_many_have_left_and_writes_no_more()
    {
        _writer.Open();
        Add(2);
        Add(5);
        Assert.Equal(1ul, _writer.Close());
        Task drained = _writer.DrainAsync();
        Assert.False(drained.IsCompleted);
        _running.Dequeue().SetResult();
        await drained.WaitAsync(TimeSpan.FromSeconds(60));
        Add(1);
        Assert.Equal([1], _writes);
    }

    [Fact]
    public void Cancelled_before_it_opened_it_never_writes()
    {
        Add(1);
        Assert.True(_writer.TryCancel());
        _writer.Open();
        Assert.Empty(_writes);
        Assert.Equal(0ul, _writer.Close());
    }

    [Fact]
    public async Task A_write_that_fails_is_the_last()
    {
        _writer.Open();
        Add(1);
        Add(1);
        _running.Dequeue().SetException(new IOException("gone"));
        await _writer.DrainAsync().WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(_hasFailed);
        Add(1);
        Assert.Equal([1], _writes);
    }

    [Fact]
    public async Task Whoever_adds_more_can_wait_while_too_much_waits()
    {
        _writer.Open();
        Add(1);
        Assert.True(_writer.WaitForRoomAsync().IsCompleted);
        _writer.Add([Item(2 << 20)], isLone: true);
        Task room = _writer.WaitForRoomAsync();
        Assert.False(room.IsCompleted);
        _running.Dequeue().SetResult();
        await room.WaitAsync(TimeSpan.FromSeconds(60));
    }

    [Fact]
    public void A_batch_holds_64_KiB_and_the_rest_does_not_count_as_sent()
    {
        _writer.Add([Item(30_000), Item(30_000), Item(30_000)]);
        _writer.Open();
        Assert.Equal([2], _writes);
        Assert.Equal(2ul, _writer.Close());
    }

    [Theory]
    [InlineData(1, 128)]
    [InlineData(20_000, 3)]
    public void The_next_write_has_room_while_a_few_small_messages_wait_for_it(int bytes, int enough)
    {
        Add(1);
        Assert.False(_writer.HasRoomInNextWrite);
        _writer.Open();
        for (int waiting = 0; waiting <= enough; waiting++)
        {
            Assert.Equal(waiting > 0 && waiting < enough, _writer.HasRoomInNextWrite);
            _writer.Add([Item(bytes)]);
        }
    }

    // The first of them leaves within the call, so that the test needs no other thread.
    private void Add(int count)
    {
        for (int i = 0; i < count; i++)
        {
            _writer.Add([Item(1)], isLone: true);
        }
    }

    private static BytesValue Item(int bytes) => new() { Value = ByteString.CopyFrom(new byte[bytes]) };

    private Task WriteAsync(List<BytesValue> items)
    {
        _writes.Add(items.Count);
        TaskCompletionSource written = new();
        _running.Enqueue(written);
        return written.Task;
    }
}
