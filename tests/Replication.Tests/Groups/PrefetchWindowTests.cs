using Replication.Groups.Persistence;
using Replication.Groups.Prefetching;
using Replication.Groups.Scheduling;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

public sealed class PrefetchWindowTests
{
    private readonly SteppedInbox _lane = new();
    private readonly SteppedInbox _home = new();
    private readonly Source _source = new();
    private readonly GroupLog _log = new(new RecoveredGroup(), _ => default, cacheBytesMax: 1 << 20);
    private readonly PrefetchPool _pool;
    private readonly GroupPrefetcher _group;

    public PrefetchWindowTests()
    {
        // The window has room for four entries.
        _pool = new([_lane], cacheBytes: 16 * _source.BytesPerRow);
        _group = new(_pool, _source);
        for (byte index = 1; index <= 200; index++)
        {
            _log.Append(new LogEntry(new(new(1), new(index)), EntryKind.Command, default, new[] { index }));
        }
    }

    [Fact]
    public void The_window_follows_the_applier_and_starts_again_in_a_new_term()
    {
        Assert.Equal([1, 2, 3, 4], Fetch(applied: 0));
        Assert.Equal((false, true), (_group.NeedsRefillAfter(new(3)), _group.NeedsRefillAfter(new(4))));
        Assert.Equal([5, 6], Fetch(applied: 2));
        Assert.Equal([3, 4, 5, 6], Fetch(applied: 2, term: 2));
        Assert.True(_home.IsEmpty);
    }

    [Fact]
    public void Rows_of_applied_entries_are_dropped()
    {
        _group.Advance(_log, LogIndex.Zero, new(1), _home);

        Assert.Equal([4, 5, 6, 7], Fetch(applied: 3));
    }

    [Fact]
    public void Nothing_is_fetched_from_a_fast_disk_or_for_cached_data()
    {
        _source.IsDiskSlow = false;
        Assert.Empty(Fetch(applied: 0));
        _source.IsDiskSlow = true;
        Assert.Empty(Fetch(applied: GroupPrefetcher.QuietEntries));
        _source.DiskReads++;
        Assert.NotEmpty(Fetch(applied: GroupPrefetcher.QuietEntries));
    }

    [Fact]
    public void Groups_share_the_window_until_one_stops()
    {
        GroupPrefetcher other = new(_pool, new Source());
        other.Advance(_log, LogIndex.Zero, new(1), _home);

        Assert.Equal([1, 2], Fetch(applied: 0));
        other.Clear();
        Assert.Equal([3, 4], Fetch(applied: 0));
    }

    [Fact]
    public void A_full_queue_takes_nothing_until_it_has_drained()
    {
        _pool.Add(new(_source, _home), [new(default, 99)], heldBytes: _pool.WindowBytes);

        Assert.Equal([99], Fetch(applied: 0));
        Assert.Equal([1, 2, 3, 4], Fetch(applied: 0));
    }

    private List<long> Fetch(long applied, long term = 1)
    {
        _source.Fetched.Clear();
        _group.Advance(_log, new(applied), new(term), _home);
        ((BackgroundItem?)_lane.TakeAll())?.Run();
        return _source.Fetched;
    }

    private sealed class Source : IRowSource
    {
        public List<long> Fetched { get; } = [];

        public bool IsDiskSlow { get; set; } = true;

        public long DiskReads { get; set; } = 1;

        public long BytesPerRow => 1 << 20;

        public void List(ReadOnlyMemory<byte> payload, List<RowHint> rows) => rows.Add(new(default, payload.Span[0]));

        public List<RowHint>? Fetch(in RowHint row)
        {
            Fetched.Add(row.Lease);
            return null;
        }
    }
}
