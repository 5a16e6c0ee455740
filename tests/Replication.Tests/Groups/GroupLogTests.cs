using Replication.Groups.Persistence;
using Replication.Primitives;
using Replication.Raft.Invariants;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

public sealed class GroupLogTests
{
    private readonly Dictionary<long, LogEntry> _disk = [];

    [Fact]
    public void Random_appends_truncations_evictions_compactions_and_copies_agree_with_a_list()
    {
        Random random = new(5);
        GroupLog log = new(new RecoveredGroup(), location => _disk[location.Address], cacheBytesMax: 2000);
        List<LogEntry> model = [];
        Dictionary<long, long> addresses = [];
        long baseIndex = 0;
        long durable = 0;
        long term = 1;
        int hints = 0;
        for (int step = 0; step < 20_000; step++)
        {
            switch (random.Next(10))
            {
                case < 5:
                    LogEntry entry = new(
                        new LogId(new Term(term), new LogIndex(baseIndex + model.Count + 1)), EntryKind.Command,
                            new HybridTimestamp(step), new byte[random.Next(200)]);
                    log.Append(entry);
                    model.Add(entry);
                    break;
                case < 7:
                    for (; durable < baseIndex + model.Count; durable++)
                    {
                        LogEntry flushed = model[(int)(durable - baseIndex)];
                        long address = step * 10_000L + durable;
                        (_disk[address], addresses[flushed.Id.Index.Value]) = (flushed, address);
                        log.SetLocation(flushed.Id.Index, flushed.Id.Term,
                            new RecordLocation(address, flushed.Payload.Length));
                    }

                    log.Evict(new LogIndex(durable), new LogIndex(random.Next((int)durable + 1)));
                    break;
                case 7 when model.Count > 0 && random.Next(4) == 0:
                    long from = baseIndex + 1 + random.Next(model.Count);
                    log.Truncate(new LogIndex(from));
                    model.RemoveRange((int)(from - baseIndex - 1), model.Count - (int)(from - baseIndex - 1));
                    durable = Math.Min(durable, from - 1);
                    term++;
                    break;
                case 8 when durable > baseIndex && random.Next(20) == 0:
                    long upTo = baseIndex + 1 + random.Next((int)(durable - baseIndex));
                    log.Compact(model[(int)(upTo - baseIndex - 1)].Id);
                    model.RemoveRange(0, (int)(upTo - baseIndex));
                    baseIndex = upTo;
                    break;
                case 9 when durable > baseIndex && random.Next(10) == 0:
                    Copy(log, addresses, addresses[baseIndex + 1 + random.Next((int)(durable - baseIndex))] + 1,
                        random.Next(1, 200), step * 10_000L);
                    break;
            }

            if (durable > baseIndex)
            {
                int first = random.Next((int)(durable - baseIndex));
                hints += HasToSearch(log, addresses, baseIndex, durable, first) ? 1 : 0;
            }

            AssertHolds(log, model, baseIndex, model.Count > 0 ? random.Next(model.Count) : -1);
        }

        Assert.True(baseIndex > 1000);
        Assert.InRange(hints, 1000, 19_000);
    }

    [Fact]
    public void Only_entries_that_some_member_lacks_stay_in_memory()
    {
        HashSet<long> read = [];
        GroupLog log = new(
            new RecoveredGroup(),
            location =>
            {
                read.Add(location.Address);
                return _disk[location.Address];
            },
            cacheBytesMax: 1 << 20);
        for (int index = 1; index <= 10; index++)
        {
            LogEntry entry = new(new LogId(new Term(1), new LogIndex(index)), EntryKind.Command, default, new byte[9]);
            log.Append(entry);
            _disk[index] = entry;
            log.SetLocation(entry.Id.Index, entry.Id.Term, new RecordLocation(index, 9));
        }

        log.Evict(new LogIndex(9), heldByAll: new LogIndex(4));

        Assert.All(Enumerable.Range(1, 10), index => Assert.Equal(index, log.Get(new LogIndex(index)).Id.Index.Value));
        Assert.Equal([1, 2, 3, 4], read.Order());
    }

    [Fact]
    public void A_location_of_an_entry_that_was_overwritten_is_ignored()
    {
        GroupLog log = new(new RecoveredGroup(), location => _disk[location.Address], cacheBytesMax: 0);
        LogEntry first = new(new LogId(new Term(1), new LogIndex(1)), EntryKind.Command, default, new byte[10]);
        LogEntry second = first with { Id = new LogId(new Term(2), new LogIndex(1)) };
        log.Append(first);
        log.Truncate(new LogIndex(1));
        log.Append(second);

        log.SetLocation(first.Id.Index, first.Id.Term, new RecordLocation(77, 10));
        log.Evict(new LogIndex(1), LogIndex.Zero);

        Assert.Equal(second.Id, log.Get(new LogIndex(1)).Id);
    }

    [Fact]
    public void A_copy_of_an_entry_that_was_overwritten_is_ignored()
    {
        GroupLog log = new(new RecoveredGroup(), location => _disk[location.Address], cacheBytesMax: 0);
        LogEntry first = new(new LogId(new Term(1), new LogIndex(1)), EntryKind.Command, default, new byte[10]);
        LogEntry second = first with { Id = new LogId(new Term(2), new LogIndex(1)) };
        log.Append(first);
        log.SetLocation(first.Id.Index, first.Id.Term, new RecordLocation(77, 10));
        log.Truncate(new LogIndex(1));
        log.Append(second);
        log.SetLocation(second.Id.Index, second.Id.Term, new RecordLocation(88, 10));

        log.SetCopy(first.Id.Index, earlier: 77, new RecordLocation(99, 10));

        Assert.Equal(88, log.AddressOf(new LogIndex(1)));
    }

    [Fact]
    public void An_entry_out_of_order_breaks_an_invariant()
    {
        GroupLog log = new(new RecoveredGroup(), location => _disk[location.Address], cacheBytesMax: 0);

        Assert.Throws<InvariantViolationException>(
            () => log.Append(new LogEntry(new LogId(new Term(1), new LogIndex(2)), EntryKind.Command, default,
                default)));
    }

    private static void AssertHolds(GroupLog log, List<LogEntry> model, long baseIndex, int at)
    {
        Assert.Equal(baseIndex + model.Count, log.LastIndex.Value);
        Assert.Equal(model.Sum(item => (long)item.Payload.Length), log.Bytes);
        if (at >= 0)
        {
            Assert.Equal(model[at].Id, log.Get(new LogIndex(baseIndex + 1 + at)).Id);
            Assert.Equal(model[at].Payload.Length, log.PayloadBytes(new LogIndex(baseIndex + 1 + at)));
        }
    }

    // Checks what the log says of its records. Whether it has to search for the oldest one from an entry on.
    private static bool HasToSearch(
        GroupLog log, Dictionary<long, long> addresses, long baseIndex, long durable, int first)
    {
        long[] places = [.. Enumerable.Range(1, (int)(durable - baseIndex)).Select(
            offset => addresses[baseIndex + offset])];
        long needed = log.FirstNeeded(new LogIndex(baseIndex + 1 + first));
        Assert.Equal(places.Min(), log.LowestAddress(long.MaxValue));
        Assert.InRange(needed, 0, places.Skip(first).Min());
        return needed == 0;
    }

    // A part of the entries below an address; a later step may go on, or begin again elsewhere.
    private void Copy(GroupLog log, Dictionary<long, long> addresses, long below, int count, long end)
    {
        LogIndex index = default;
        while (count-- > 0 && (index = log.FindBelow(index.Next(), below)) <= log.LastIndex)
        {
            long earlier = log.AddressOf(index);
            Assert.Equal(addresses[index.Value], earlier);
            Assert.InRange(earlier, 0, below - 1);
            (_disk[end + index.Value], addresses[index.Value]) = (_disk[earlier], end + index.Value);
            log.SetCopy(index, earlier, new RecordLocation(end + index.Value, _disk[earlier].Payload.Length));
        }

        if (index > log.LastIndex)
        {
            Assert.Equal(below, log.LowestAddress(below));
        }
    }
}
