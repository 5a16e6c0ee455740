using System.Runtime.CompilerServices;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Tests.Storage.Engine;

public sealed class ValueLedgerTests
{
    private const int Writes = 200;
    private static readonly byte[][] Values =
        [.. Enumerable.Range(0, 256).Select(fill => Enumerable.Repeat((byte)fill, 4096).ToArray())];

    [Fact]
    public void Overwritten_versions_do_not_stay_in_memory_though_there_is_room_for_values()
    {
        KeyValueEngineOptions options = new();
        ValueLedger ledger = NewLedger(options);

        WeakReference[] versions = Overwrite(ledger);
        GC.Collect();

        Assert.InRange(versions.Count(version => version.IsAlive), 1, 10);
        GC.KeepAlive(ledger);
    }

    [Fact]
    public void A_version_is_used_again_once_no_checkpoint_reads_it_any_more()
    {
        KeyValueEngineOptions options = new() { CompactionDeadRatio = 0.3 };
        ValueLedger ledger = NewLedger(options);
        KeyVersion first = Write(ledger, 1);
        KeyVersion second = Write(ledger, 2);

        ValueHandOver handOver = ledger.HandOver();
        ledger.Kill(first);
        KeyVersion third = Write(ledger, 3);
        Assert.NotSame(first, third);
        Land(ledger, handOver, second, first);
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
        ValueLedger ledger = NewLedger(options);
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
    public void A_value_that_a_checkpoint_copies_forward_is_not_evicted_meanwhile()
    {
        KeyValueEngineOptions options = new() { CompactionDeadRatio = 0.3, ValueCacheBytesMax = 1 };
        ValueLedger ledger = NewLedger(options);
        KeyVersion[] versions = [Write(ledger, 1), Write(ledger, 2), Write(ledger, 3)];
        ValueHandOver handOver = ledger.HandOver();
        handOver.Written = LandedChunk.Of(versions, handOver.FirstPlace);
        ledger.Land(handOver);
        ledger.Kill(versions[1]);
        ledger.Compact(steps: 1, copyBytesMax: 1 << 20);
        Assert.Equal([versions[0]], ledger.HandOver().Relocated);

        ledger.Evict(steps: 10);

        Assert.Equal((true, false), (versions[0].IsCached, versions[2].IsCached));
    }

    [Fact]
    public void An_evicted_version_and_its_memory_make_a_new_one_and_count_no_more()
    {
        VersionPool pool = new(1 << 20);
        KeyVersion version = Create(pool, 1);
        pool.Evict(version);
        Assert.True(pool.TryTake(version));
        Assert.Equal((160, 4128), (pool.Bytes, pool.EvictedBytes));

        Assert.Same(version, Create(pool, 2));

        Assert.Equal((0, 0), (pool.Bytes, pool.EvictedBytes));
    }

    [Fact]
    public void Versions_without_memory_go_when_too_many_wait()
    {
        VersionPool pool = new(bytesMax: 200);
        KeyVersion[] versions = [Create(pool, 1), Create(pool, 2), Create(pool, 3)];
        Array.ForEach(versions, pool.Evict);
        Assert.All(versions, version => Assert.True(pool.TryTake(version)));

        Assert.Equal([versions[2]], versions.Intersect([Create(pool, 4), Create(pool, 5)]));
    }

    [Theory]
    [InlineData(15, 15 * 4128)]
    [InlineData(16, 0)]
    public void Evicted_memory_that_no_write_took_goes_with_the_next_checkpoint_if_it_is_much(int values, int kept)
    {
        KeyValueEngineOptions options = new() { ValueCacheBytesMax = 1 };
        ValueLedger ledger = NewLedger(options);
        Array.ForEach([.. Enumerable.Range(0, values).Select(_ => Create(ledger.Pool, 1))], ledger.Pool.Evict);

        Land(ledger, ledger.HandOver());

        Assert.Equal(kept, ledger.Pool.EvictedBytes);
    }

    [Fact]
    public void Who_reads_a_value_while_it_is_evicted_never_gets_the_next_one_of_that_memory()
    {
        VersionPool pool = new(1 << 20);
        KeyVersion newest = Create(pool, 0);
        long reads = 0;
        int wrong = 0;
        bool stop = false;
        Thread reader = new(() =>
        {
            while (!Volatile.Read(ref stop))
            {
                KeyVersion version = Volatile.Read(ref newest);
                if (version.TryRead(out ReadOnlyMemory<byte> value))
                {
                    wrong += value.Span.ContainsAnyExcept((byte)version.Index.Value) ? 1 : 0;
                    Interlocked.Increment(ref reads);
                }
            }
        });
        reader.Start();
        for (int index = 1; index < 200_000 || (index < 100_000_000 && Volatile.Read(ref reads) < 1000); index++)
        {
            pool.Evict(newest);
            Volatile.Write(ref newest, Create(pool, index));
            Thread.SpinWait(index % 16);
        }

        Volatile.Write(ref stop, true);
        reader.Join();
        Assert.Equal(0, wrong);
        Assert.InRange(reads, 1000, long.MaxValue);
    }

    private static ValueLedger NewLedger(KeyValueEngineOptions options) => new(
        options, 0, new ValueLogRestore(new Checkpoint { Sequence = 0 }, "values"),
        new ReadBackValues(options.ValueCacheBytesMax));

    private static KeyVersion Create(VersionPool pool, int index) => pool.Create(
        [1], new KeyValueMutation(default, Values[(byte)index], false), new LogIndex(index), default);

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
