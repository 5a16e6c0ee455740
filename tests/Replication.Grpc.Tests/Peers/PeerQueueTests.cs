using Replication.Groups.Resources;
using Replication.Grpc.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Peers;

public class PeerQueueTests
{
    private static readonly PeerMessage Message = TestNode.Small(1, 2, 7);

    [Fact]
    public void Stalled_peers_share_one_limit_and_each_keeps_room_for_heartbeats()
    {
        PeerBacklog shared = new(100_000);
        PeerQueue[] queues = [.. new int[3].Select(_ => new PeerQueue(PeerStream.Control, 1 << 20, 16 << 20, shared))];
        Array.ForEach(queues, queue => queue.Add([.. Enumerable.Repeat(Message, 1_000_000 / Message.SizeBytes)]));

        Assert.InRange(queues[0].Bytes - PeerQueue.OwnBytes, 100_000, 100_000 + Message.SizeBytes);
        Assert.InRange(PeerQueue.OwnBytes - queues[2].Bytes, 0, Message.SizeBytes);
        queues[0].Clear();
        Assert.False(shared.IsFull);
    }

    [Fact]
    public void It_takes_messages_up_to_their_number_and_counts_what_it_drops()
    {
        PeerQueue queue = new(PeerStream.Control, 3, long.MaxValue);
        queue.Add([Message, Message]);
        queue.Add([Message, Message, Message]);
        Assert.Equal(2, queue.Dropped);
        Assert.Equal(3 * Message.SizeBytes, queue.Bytes);
        Assert.True(queue.TakeLoss());
        Assert.False(queue.TakeLoss());

        // What was dropped fills nothing.
        Assert.True(queue.TryTake(out _));
        queue.Add([Message]);
        Assert.Equal(2, queue.Dropped);
        queue.Add([Message]);
        Assert.Equal(3, queue.Dropped);
    }

    [Fact]
    public void It_takes_bytes_up_to_the_last_one()
    {
        PeerQueue exact = new(PeerStream.Control, 100, 2 * Message.SizeBytes);
        exact.Add([Message, Message, Message]);
        Assert.Equal(2 * Message.SizeBytes, exact.Bytes);
        PeerQueue less = new(PeerStream.Control, 100, (2 * Message.SizeBytes) - 1);
        less.Add([Message, Message]);
        Assert.Equal(Message.SizeBytes, less.Bytes);
    }

    [Fact]
    public void It_takes_what_is_for_its_connection_and_gives_it_back_in_order()
    {
        PeerMessage[] messages = [TestNode.Small(1, 2, 1), TestNode.Bulk(1, 2, 2, 10), TestNode.Small(1, 2, 3)];
        PeerQueue control = new(PeerStream.Control, 100, long.MaxValue);
        PeerQueue bulk = new(PeerStream.Bulk, 100, long.MaxValue);
        control.Add(messages);
        bulk.Add(messages);
        Assert.Equal([messages[0], messages[2]], Taken(control));
        Assert.Equal([messages[1]], Taken(bulk));
        control.Drop(messages);
        Assert.Equal((2, 0), (control.Dropped, bulk.Dropped));
    }

    [Fact]
    public async Task Who_waits_hears_once_of_what_is_added_together()
    {
        PeerQueue queue = new(PeerStream.Control, 100, long.MaxValue);
        ValueTask<bool> wait = queue.WaitAsync();
        queue.Add([Message, Message]);
        Assert.True(await wait);
        Assert.True(queue.TryTake(out _));
        Assert.True(await queue.WaitAsync());
        Assert.True(queue.TryTake(out _));
        Assert.False(queue.WaitAsync().AsTask().IsCompleted);
    }

    [Fact]
    public void What_waits_when_it_is_cleared_counts_as_dropped_but_for_questions()
    {
        PeerQueue queue = new(PeerStream.Control, 100, long.MaxValue);
        queue.Add([Message]);
        queue.AskForLife();
        queue.Add([Message]);
        queue.Clear();
        Assert.Equal((2, 0), (queue.Dropped, queue.Bytes));
        Assert.True(queue.TakeLoss());
        Assert.False(queue.TryTake(out _));
    }

    private static IEnumerable<PeerMessage?> Taken(PeerQueue queue)
    {
        while (queue.TryTake(out PeerMessage? message))
        {
            yield return message;
        }
    }
}
