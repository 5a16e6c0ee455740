using Replication.Groups.Persistence;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class EntryRingTests
{
    [Fact]
    public void Removals_of_any_length_leave_what_a_ring_of_the_rest_would_hold()
    {
        Random random = new(1);
        EntryRing ring = new(new LogIndex(1));
        List<LogEntry> rest = [];
        for (LogIndex next = new(1); next.Value < 2000; next = next.Next())
        {
            rest.Add(new LogEntry(
                new LogId(new Term(3), next), EntryKind.Command, new HybridTimestamp(7), new byte[random.Next(99)]));
            ring.Add(rest[^1]);
            LogIndex last = next + random.Next(-60, 3);
            ring.RemoveTo(last);
            rest.RemoveAll(entry => entry.Id.Index <= last);

            EntryRing ofRest = new(next + (1 - rest.Count));
            rest.ForEach(entry => ofRest.Add(entry));
            Assert.Equal((ofRest.First, ofRest.Count, ofRest.Bytes), (ring.First, ring.Count, ring.Bytes));
            Assert.All(rest, entry => Assert.Equal(entry, ring[entry.Id.Index]));
        }
    }
}
