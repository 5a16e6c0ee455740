using System.Buffers;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Wire;

public class FrameOutletTests
{
    private readonly List<int> _writes = [];
    private readonly Queue<TaskCompletionSource> _running = new();
    private readonly FrameOutlet _outlet;
    private bool _hasFailed;

    public FrameOutletTests()
    {
        _outlet = new FrameOutlet(WriteAsync, () => _hasFailed = true);
    }

    [Fact]
    public void Nothing_leaves_before_the_outlet_opens_and_then_all_at_once()
    {
        Add(3);
        Assert.Empty(_writes);
        _outlet.Open();
        Assert.Equal([3], _writes);
        Assert.False(_outlet.TryCancel());
    }

    [Fact]
    public void What_comes_while_a_write_runs_leaves_together_with_the_next()
    {
        _outlet.Open();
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
        _outlet.Open();
        Add(2);
        Add(5);
        Assert.Equal(1ul, _outlet.Close());
        Task drained = _outlet.DrainAsync();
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
        Assert.True(_outlet.TryCancel());
        _outlet.Open();
        Assert.Empty(_writes);
        Assert.Equal(0ul, _outlet.Close());
    }

    [Fact]
    public async Task A_write_that_fails_is_the_last()
    {
        _outlet.Open();
        Add(1);
        Add(1);
        _running.Dequeue().SetException(new IOException("gone"));
        await _outlet.DrainAsync().WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(_hasFailed);
        Add(1);
        Assert.Equal([1], _writes);
    }

    [Fact]
    public async Task Whoever_adds_more_can_wait_while_too_much_waits()
    {
        _outlet.Open();
        Add(1);
        Assert.True(_outlet.WaitForRoomAsync().IsCompleted);
        _outlet.Add([new byte[2 << 20]], RawMarshaller.Instance, isLone: true);
        Task room = _outlet.WaitForRoomAsync();
        Assert.False(room.IsCompleted);
        _running.Dequeue().SetResult();
        await room.WaitAsync(TimeSpan.FromSeconds(60));
    }

    [Theory]
    [InlineData(1, 64)]
    [InlineData(3000, 3)]
    public void The_next_write_has_room_while_a_few_small_messages_wait_for_it(int bytes, int enough)
    {
        Add(1);
        Assert.False(_outlet.HasRoomInNextWrite);
        _outlet.Open();
        for (int waiting = 0; waiting <= enough; waiting++)
        {
            Assert.Equal(waiting > 0 && waiting < enough, _outlet.HasRoomInNextWrite);
            _outlet.Add([new byte[bytes]], RawMarshaller.Instance);
        }
    }

    // The first of them leaves within the call, so that the test needs no other thread.
    private void Add(int count)
    {
        for (int i = 0; i < count; i++)
        {
            _outlet.Add([new byte[] { 1 }], RawMarshaller.Instance, isLone: true);
        }
    }

    private ValueTask WriteAsync(ReadOnlyMemory<byte> frames)
    {
        ReadOnlySequence<byte> left = new(frames);
        int count = 0;
        while (MessageFrame.TryRead(ref left, int.MaxValue, out _))
        {
            count++;
        }

        Assert.True(left.IsEmpty);
        _writes.Add(count);
        TaskCompletionSource written = new();
        _running.Enqueue(written);
        return new ValueTask(written.Task);
    }
}
