using System.Runtime.CompilerServices;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Tests.Storage.Engine;

public sealed class ValueLedgerTests
{
    private const int Writes = 200;

    [Fact]
    public void Overwritten_versions_do_not_stay_in_memory_though_there_is_room_for_values()
    {
        KeyValueEngineOptions options = new();
        ValueLedger ledger = new(options, 0, new LandedVersions(), new ReadBackValues(options.ValueCacheBytesMax));

        WeakReference[] versions = Overwrite(ledger);
        GC.Collect();

        Assert.InRange(versions.Count(version => version.IsAlive), 1, 10);
        GC.KeepAlive(ledger);
    }

    [Fact]
    public void A_version_is_used_again_once_no_checkpoint_reads_it_any_more()
    {
        KeyValueEngineOptions options = new() { CompactionDeadRatio = 0.3 };
        ValueLedger ledger = new(options, 0, new LandedVersions(), new ReadBackValues(options.ValueCacheBytesMax));
        KeyVersion first = Write(ledger, 1);
        KeyVersion second = Write(ledger, 2);

        ValueHandOver handOver = ledger.HandOver();
        ledger.Kill(first);
        KeyVersion third = Write(ledger, 3);
        Assert.NotSame(first, third);
        Land(ledger, handOver, first, second);
        Assert.Same(first, Write(ledger, 4));

        ledger.Compact(steps: 10, copyBytesMax: 1 << 20);
        handOver = ledger.HandOver();
        Assert.Equal([second], handOver.Relocated);
        ledger.Kill(second);
        Assert.NotSame(second, Write(ledger, 5));
        Land(ledger, handOver, third, first);
        Assert.Same(second, Write(ledger, 6));
    }

    [Fact]
    public void Compaction_stops_once_it_has_passed_enough_that_is_dead()
    {
        KeyValueEngineOptions options = new() { CompactionDeadRatio = 0.5 };
        ValueLedger ledger = new(options, 0, new LandedVersions(), new ReadBackValues(options.ValueCacheBytesMax));
        KeyVersion[] versions = [.. Enumerable.Range(1, 4000).Select(index => Write(ledger, index))];
        Land(ledger, ledger.HandOver(), versions);
        foreach (KeyVersion version in versions.Where(version => version.Index.Value % 20 < 11))
        {
            ledger.Kill(version);
        }

        ledger.Compact(steps: 1 << 20, copyBytesMax: 1 << 30);

        Assert.InRange(ledger.HandOver().Relocated.Length, 200, 600);
    }

    [Fact]
    public void What_died_behind_an_old_value_is_passed_over_in_one_step_for_thousands()
    {
        LandedVersions landed = new();
        KeyVersion[] versions = [.. Enumerable.Range(1, 3 * LandedChunk.Places).Select(
            index => new KeyVersion([1], valueBytes: 9, new LogIndex(index), default))];
        Array.ForEach([.. LandedChunk.Of(versions, firstPlace: 0)], landed.Add);
        Array.ForEach(versions[..^1], landed.Unlist);
        long place = 1;

        Assert.True(landed.TryPeek(ref place, out _));

        Assert.Equal(2 * LandedChunk.Places, place);
    }

    [Fact]
    public void Chunks_are_as_long_as_the_versions_they_list()
    {
        KeyVersion[] versions = [.. Enumerable.Range(1, LandedChunk.Places + 5).Select(
            index => new KeyVersion([1], valueBytes: 9, new LogIndex(index), default))];

        IReadOnlyList<LandedChunk> chunks = LandedChunk.Of(versions, firstPlace: 2 * LandedChunk.Places);

        Assert.Equal([LandedChunk.Places, 5], chunks.Select(chunk => chunk.Length));
        Assert.Equal((3 * LandedChunk.Places) + 4, versions[^1].Place);
        Assert.Empty(LandedChunk.Of([], firstPlace: 0));
    }

    [Fact]
    public void A_chunk_lists_nothing_of_one_that_was_let_go()
    {
        LandedVersions landed = new();
        KeyVersion[] versions = [.. Enumerable.Range(1, LandedChunk.Places).Select(
            index => new KeyVersion([1], valueBytes: 9, new LogIndex(index), default))];
        landed.Add(Assert.Single(LandedChunk.Of(versions, firstPlace: 0)));

        landed.RemoveBefore(landed.End);

        LandedChunk next = new(LandedChunk.Places, landed.End);
        Assert.DoesNotContain(Enumerable.Range(0, next.Length), at => next[at] is not null);
    }

    [Fact]
    public void What_waits_to_be_used_again_holds_on_to_no_key()
    {
        VersionPool pool = new(1 << 20);
        KeyVersion version = pool.Create(
            new byte[60_000], new KeyValueMutation(default, new byte[9], false), new LogIndex(1), default);

        Assert.True(pool.TryTake(version));

        Assert.Empty(version.Key);
    }

    [Fact]
    public void A_version_whose_value_a_reader_keeps_is_never_used_again()
    {
        VersionPool pool = new(1 << 30);
        byte[] value = new byte[96];
        for (int round = 0; round < 3000; round++)
        {
            KeyVersion[] versions = [.. Enumerable.Range(0, 500).Select(
                _ => pool.Create([1], new KeyValueMutation(default, value, false), new LogIndex(1), default))];
            Array.ForEach(versions, version => version.Evict());
            using Barrier together = new(2);
            Thread reader = new(() =>
            {
                together.SignalAndWait();
                Array.ForEach(versions, version => version.Keep(value));
            });
            reader.Start();
            together.SignalAndWait();

            Assert.DoesNotContain(versions, pool.TryTake);
            reader.Join();
        }
    }

    private static KeyVersion Write(ValueLedger ledger, long index)
    {
        KeyVersion version = ledger.Pool.Create(
            [1], new KeyValueMutation(default, new byte[100], false), new LogIndex(index), default);
        ledger.Add(version);
        return version;
    }

    private static void Land(ValueLedger ledger, ValueHandOver handOver, params KeyVersion[] written)
    {
        handOver.Written = LandedChunk.Of(written, handOver.FirstPlace);
        ledger.Land(handOver);
        ledger.Evict(steps: 10);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference[] Overwrite(ValueLedger ledger)
    {
        WeakReference[] versions = new WeakReference[Writes];
        KeyVersion? last = null;
        for (int at = 0; at < Writes; at++)
        {
            KeyVersion version = new([1], new ArraySegment<byte>(new byte[100]), new LogIndex(at + 1), default);
            ledger.Add(version);
            if (last is not null)
            {
                ledger.Kill(last);
            }

            ValueHandOver handOver = ledger.HandOver();
            handOver.Written = LandedChunk.Of([version], handOver.FirstPlace);
            ledger.Land(handOver);
            ledger.Compact(steps: 10, copyBytesMax: 1 << 20);
            (last, versions[at]) = (version, new WeakReference(version));
        }

        return versions;
    }
}
