using Replication.Geo;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Tests.StateMachines;
using static Replication.TxnOperation;
using static Replication.Tests.Geo.Merging.MergeReplica;

namespace Replication.Tests.Geo.Merging;

public sealed class MergeMachineTests : IDisposable
{
    private readonly MergeReplica _east = new(1);
    private readonly MergeReplica _west = new(2, skew: 1000);

    public MergeMachineTests() => Connect(_east, _west);

    public void Dispose()
    {
        _east.Dispose();
        _west.Dispose();
    }

    [Fact]
    public void Only_concurrent_writes_with_different_values_are_conflicts()
    {
        _west.Write(Put("r1", "first"), Put("r2", "first"));
        _east.Merge(_west);
        Assert.True(_west.Pull(_east).Payload.IsEmpty);
        _east.Write(Put("r1", "second"), Delete("r2"));
        Exchange();
        Wait(Minute);
        Assert.True(_east.Collect());
        _east.Write(Put("r2", "again"), Put("r3", "same"), Put("r4", "east"));
        _west.Write(Put("r3", "same"), Put("r4", "west"));
        Exchange();

        Assert.Equal(("second", "again", "west"), (_west.Get("r1"), _west.Get("r2"), _east.Get("r4")));
        Assert.All([_east, _west], site => Assert.Equal(
            [("r4", "west", "east")],
            ConflictsOf(site).Select(each => (
                TestReplica.Text(each.Key), TestReplica.Text(each.Winner.Value), TestReplica.Text(each.Loser.Value)))));
    }

    [Theory]
    [InlineData(1005, 1, 6)]
    [InlineData(9, 1 << 20, 3)]
    public void The_conflict_log_keeps_the_newest_within_its_limits(int conflicts, int valueBytes, long oldest)
    {
        for (int i = 0; i < conflicts; i++)
        {
            _east.Write(Put($"r{i}", new string('e', valueBytes)));
            _west.Write(Put($"r{i}", new string('w', valueBytes)));
            _east.Merge(_west);
        }

        Assert.Equal((conflicts, oldest), (_east.Progress.Conflicts, ConflictsOf(_east)[0].Id));
    }

    [Fact]
    public void A_tombstone_waits_for_the_writes_that_preceded_its_acknowledgement()
    {
        _east.Write(Put("r1", "other"), Put("r2", "older"));
        _west.Write(Put("r2", "newer"));
        _west.Write(Delete("r2"));
        Wait(Minute);
        Assert.False(_west.Collect());
        _east.Merge(_west);
        Assert.True(_west.Apply(_west.Pull(_east, maxBytes: 1)));
        Assert.False(_west.Collect());
        Exchange();
        Wait(Minute);
        Assert.True(_west.Collect());
        Assert.Null(_west.Get("r2"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_peer_that_lacks_a_collected_tombstone_is_refused_in_both_directions(bool lostIt)
    {
        _west.Write(Put("s", ""));
        _west.Checkpoint();
        _east.Merge(_west);
        _east.Write(Delete("s"));
        Wait(7 * Day);
        Assert.False(_east.Collect());
        if (lostIt)
        {
            Exchange();
        }
        else
        {
            Wait(1);
        }

        Assert.True(_east.Collect());
        Assert.Equal(!lostIt, _east.Progress.Peers[0].IsExpired);
        _west.Recover();
        Assert.Equal(LinkError.Compacted, Assert.Throws<LinkException>(() => _west.Pull(_east)).Error);
        Assert.False(_east.Apply(_east.Pull(_west)));
        Assert.Null(_east.Get("s"));
    }

    [Fact]
    public void A_full_store_accepts_deletes_and_acknowledgements_and_gets_its_memory_back()
    {
        _east.Write(Put("r", "1"));
        Assert.True(_west.AddsKeys(_west.Pull(_east)));
        Exchange();
        _east.Write(Delete("r"));
        Assert.False(_west.AddsKeys(_west.Pull(_east)) || _east.AddsKeys(_east.Pull(_west)));
        Exchange();
        Wait(Minute);
        Assert.True(_west.Progress.IndexBytes > 0 && _west.Collect());
        Assert.Equal(0, _west.Progress.IndexBytes);
    }

    [Fact]
    public void Totals_may_overflow_while_the_counter_does_not()
    {
        for (int i = 0; i < 3; i++)
        {
            _east.Write(Increment("c", long.MaxValue - 5));
            _west.Write(Increment("c", 6 - long.MaxValue));
            Exchange();
        }

        Assert.Equal(("3", "3"), (_east.Get("c"), _west.Get("c")));
    }

    [Fact]
    public void Merging_deletes_of_large_values_keeps_the_history()
    {
        for (int i = 0; i < 9; i++)
        {
            _east.Write(Put($"r{i}", new byte[1 << 20]));
            _west.Merge(_east);
        }

        _east.Write(DeleteRange(KeyRange.All, 5));
        _east.Write(DeleteRange(KeyRange.All));
        while (_west.Get("r8") is not null)
        {
            _west.Merge(_east);
            Assert.True(_west.Head.OldestChange <= _west.Head.Revision);
        }

        Assert.Equal(9, _west.Progress.Tombstones);
    }

    [Fact]
    public void A_damaged_batch_never_crashes_a_replica_or_makes_it_diverge()
    {
        Random random = new(1);
        int applied = 0;
        for (int i = 0; i < 500; i++)
        {
            _east.Write(Put("r", $"{i}"), Increment("c"), Put("s", ""));
            LinkCommand command = _west.Pull(_east);
            byte[] bytes = command.Payload.ToArray();
            int at = random.Next(bytes.Length);
            bytes[at] = (byte)random.Next(256);
            applied += _west.Apply(command with { Payload = random.Next(4) == 0 ? bytes[..at] : bytes }) ? 1 : 0;
            _west.Configure(_west.Head.Geo.Mesh);
        }

        Assert.InRange(applied, 100, 450);
        _west.Restart();
    }

    private static MergeConflict[] ConflictsOf(MergeReplica site) => site.Read(state => ConflictLog.Read(state, 0));

    private void Wait(long time) => (_east.Now, _west.Now) = (_east.Now + time, _west.Now + time);

    private void Exchange()
    {
        for (int round = 0; round < 3; round++)
        {
            _west.Merge(_east);
            _east.Merge(_west);
        }
    }
}
