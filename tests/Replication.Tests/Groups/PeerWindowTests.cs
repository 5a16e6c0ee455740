using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class PeerWindowTests
{
    private readonly SteppedInbox _inbox = new();
    private readonly List<int> _woken = [];

    [Fact]
    public void Groups_get_memory_in_order_and_a_removed_one_passes_its_turn_on()
    {
        MemoryQueue queue = new(100);
        MemoryClaim[] claims = [.. Enumerable.Range(0, 4).Select(group => ClaimOf(queue, group))];
        Assert.Equal([true, false, false, false], claims.Select(claim => claim.TryGrow(150)).ToArray());

        claims[1].Close();
        claims[0].Set(0);
        Assert.False(claims[0].TryGrow(1));
        Deliver();
        Assert.Equal([2], _woken);
        Assert.True(claims[2].TryGrow(200));
        Assert.Equal(200, queue.Bytes);

        claims[2].Set(0);
        Deliver();
        Assert.Equal([2, 3], _woken);
    }

    [Fact]
    public void A_full_window_holds_back_only_large_messages_to_its_peer()
    {
        PeerWindows windows = new(2 << 20);
        PeerClaims Group(long inFlight = 0) => new(windows, _inbox, _ => inFlight, _ => { });

        Assert.False(Group(inFlight: 500 << 10).TryAdd(new NodeId(1), 100 << 10));
        Assert.True(Group().TryAdd(new NodeId(1), 4 << 20));
        Assert.False(Group().TryAdd(new NodeId(1), 100 << 10));
        Assert.True(Group().TryAdd(new NodeId(1), 100));
        Assert.True(Group().TryAdd(new NodeId(2), 100 << 10));
    }

    [Theory, InlineData(0, false), InlineData(10, true)]
    public void Applying_waits_only_for_a_checkpoint_that_can_complete(long flushingBytes, bool isBatchLong)
    {
        NodeMemory memory = new(unwrittenBytesMax: 100);
        ApplyMemory flushing = new(memory, ClaimOf(memory.Applying, 0));
        ApplyMemory other = new(memory, ClaimOf(memory.Applying, 1));
        long unwritten = 0;
        memory.Unwritten.Update(ref unwritten, 1000);

        flushing.Account(batchBytes: 0, flushingBytes: 10);
        other.BeforeInlineApply();
        Deliver();
        Assert.True(other.IsWaiting);

        flushing.Account(batchBytes: 0, flushingBytes, isBatchLong);
        Deliver();
        Assert.False(other.IsWaiting);
    }

    private MemoryClaim ClaimOf(MemoryQueue queue, int group) => new(queue, _inbox, () => _woken.Add(group));

    private void Deliver()
    {
        for (InboxItem? item = _inbox.TakeAll(); item is not null; item = item.Next ?? _inbox.TakeAll())
        {
            ((ExecutorItem)item).Deliver(null!);
        }
    }
}
