using Microsoft.Extensions.Logging.Abstractions;
using Replication.Diagnostics;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class TurnContextTests
{
    // Otherwise the executor and a new group could each create a buffer, and the group's would never be sent.
    [Fact]
    public void The_message_buffer_exists_before_any_thread_asks_for_it()
    {
        using ReplicationMetrics metrics = new();
        Assert.NotNull(Create().Messages);
        TurnContext turn = Create();

        long before = GC.GetAllocatedBytesForCurrentThread();
        GC.KeepAlive(turn.Messages);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.Equal(0, allocated);

        TurnContext Create() => new()
        {
            MembersChanged = (_, _) => { },
            Transport = new InMemoryNetwork().CreateTransport(new NodeId(1)),
            Background = new SteppedInbox(),
            Home = new SteppedInbox(),
            Metrics = metrics,
            Logger = NullLogger.Instance,
        };
    }
}
