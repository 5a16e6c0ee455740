using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

public sealed class CopyOnWriteEngineTests
{
    /// <summary>What fits in a page of the small segments.</summary>
    internal const int SmallRecordBytes = 4000;

    internal static readonly KeyValueEngineSuite Suite = new(SmallSegments(), recordBytesMax: SmallRecordBytes);

    public static TheoryData<string> Cases => [.. Suite.Cases.Select(each => each.Name)];

    internal static CopyOnWriteEngineFactory SmallSegments() => new(directory => new RecordLogOptions
    {
        Directory = directory,
        PageSizeBits = 12,
        MemorySizeBits = 13,
        SegmentSizeBits = 13,
        SectorBytes = 512,
    });

    [Theory]
    [MemberData(nameof(Cases))]
    public Task The_copy_on_write_engine_keeps_to(string promise) => Suite.RunAsync(promise);

    [Fact]
    public Task The_engine_of_a_host_takes_what_hosts_write() =>
        new KeyValueEngineSuite(new CopyOnWriteEngineFactory())
            .RunAsync("The largest key with the largest value comes back");

    // As in a host: what is written over is used again with the next entry.
    [Theory]
    [InlineData(31)]
    [InlineData(32)]
    public void A_random_program_without_a_window_equals_the_model(int seed)
    {
        using EngineRig rig = new(
            SmallSegments(), KeyValueEngineSuite.Options(0, 2000, 0.3), new InMemoryFileSystem(), seed);

        new RandomProgram(rig, seed).Run(steps: 2500, restarts: true);
    }

    [Fact]
    public void An_entry_with_a_value_that_no_page_holds_is_refused_whole()
    {
        using EngineRig rig = new(
            SmallSegments(), KeyValueEngineSuite.Options(60, 2000, 0.3), new InMemoryFileSystem(), seed: 5);
        ApplyContext context = new(new LogId(new Term(1), new LogIndex(1)), new HybridTimestamp(1));

        Assert.Throws<ArgumentException>(() => rig.Engine.Apply(
            context, [EngineRig.Put("b", "1"), EngineRig.Put("c", new string('x', 4096))]));

        rig.Engine.Publish();
        rig.AssertNow();
    }

    // More than one block holds, of which some died before they were written, in each of them.
    [Fact]
    public void A_checkpoint_of_many_thousand_changes_holds_them_all()
    {
        using EngineRig rig = new(
            new CopyOnWriteEngineFactory(), KeyValueEngineSuite.Options(0, 64 << 20, 0.3), new InMemoryFileSystem(),
            seed: 7);
        string[] keys = [.. Enumerable.Range(0, 10_000).Select(number => $"{number:D5}")];
        for (int round = 0; round < 3; round++)
        {
            string value = $"{round}";
            rig.Apply([.. keys.Select(key => EngineRig.Put(key, value))]);
            rig.Apply([.. keys.Where((_, at) => at % 3 == round).Select(key => EngineRig.Put(key, value + " again"))]);
            rig.Apply([.. keys.Where((_, at) => at % 7 == round).Select(EngineRig.Delete)]);
            rig.Engine.Publish();
            rig.Checkpoint();
            rig.Reopen();
            rig.AssertNow();
        }
    }

    // The write-ahead log waits for a whole piece; a slow disk must not need a flush for each 256 KiB.
    [Theory]
    [InlineData(4, 15, 17)]
    [InlineData(36, 45, 49)]
    public void A_checkpoint_is_flushed_in_small_pieces_unless_it_is_large(int mebibytes, int least, int most)
    {
        InMemoryFileSystem disk = new();
        int flushes = 0;
        using EngineRig rig = new(
            new CopyOnWriteEngineFactory(), KeyValueEngineSuite.Options(0, 64 << 20, 0.3), disk, seed: 8);
        rig.Restart(disk, new InterceptingFileSystem(disk, change =>
            flushes += change.StartsWith("sync ", StringComparison.Ordinal) && change.Contains("/log.") ? 1 : 0));
        string value = new('v', 16 << 10);
        rig.Apply([.. Enumerable.Range(0, mebibytes * 64).Select(key => EngineRig.Put($"{key}", value))]);

        rig.Checkpoint();

        Assert.InRange(flushes, least, most);
    }

    // What is left of old versions goes in steps: a publication ends between the two of one entry.
    [Fact]
    public void What_came_before_two_writes_of_one_entry_goes_once()
    {
        using EngineRig rig = new(
            SmallSegments(), KeyValueEngineSuite.Options(0, 2000, 0.3), new InMemoryFileSystem(), seed: 6);
        string[] keys = [.. Enumerable.Range(0, 50).Select(number => $"{number}")];
        rig.Apply([.. keys.Select(key => EngineRig.Put(key, "first"))]);
        rig.Apply(EngineRig.Put("49", "again"));
        foreach (string key in keys[..40])
        {
            rig.Apply(EngineRig.Put(key, "second"), EngineRig.Put(key, "third"));
        }

        using (rig.Engine.CaptureSnapshot())
        {
            rig.Engine.Publish();
        }

        rig.Engine.Publish();
        for (int number = 0; number < 50; number++)
        {
            rig.Apply(EngineRig.Put($"new {number}", $"{number}"));
        }

        rig.Engine.Publish();
        rig.AssertNow();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_a_publication_replaces_is_used_again_at_once_unless_a_snapshot_sees_it(bool isSeen)
    {
        using EngineRig rig = new(
            new CopyOnWriteEngineFactory(), KeyValueEngineSuite.Options(0, 64 << 20, 0.3), new InMemoryFileSystem(),
            seed: 8);
        VersionPool pool = ((CopyOnWriteEngine)rig.Engine).Ledger.Pool;
        PutAll("first");
        using IKeyValueSnapshot? snapshot = isSeen ? rig.Engine.CaptureSnapshot() : null;

        PutAll("second");
        long waiting = pool.Bytes;
        PutAll("third");

        Assert.Equal(isSeen ? 0 : 300 * (32 + 160), waiting);
        Assert.Equal(waiting, pool.Bytes);
        if (snapshot is not null)
        {
            Assert.True(snapshot.TryGet("299"u8, out KeyValueRecord record));
            Assert.Equal("first"u8, record.Value.Span);
        }

        void PutAll(string value)
        {
            rig.Apply([.. Enumerable.Range(0, 300).Select(key => EngineRig.Put($"{key}", value))]);
            rig.Engine.Publish();
        }
    }

    [Fact]
    public void Values_in_memory_keep_within_their_limit_with_what_waits_to_be_used_again()
    {
        KeyValueEngineOptions options = new() { ValueCacheBytesMax = 16 << 20 };
        using CopyOnWriteEngine engine = (CopyOnWriteEngine)new CopyOnWriteEngineFactory().Open(
            new InMemoryFileSystem(), new SegmentRecordLogFactory(), EngineRig.Directory, options);
        long index = 0;
        for (int key = 0; key < 40_000; key++)
        {
            Apply(key, isDelete: false);
            if (key % 1000 == 0)
            {
                IBackgroundWork work = engine.CaptureCheckpoint(new LogId(new Term(1), new LogIndex(index)), default);
                work.Run();
                work.Completed();
            }
        }

        for (int key = 30_000; key < 40_000; key++)
        {
            Apply(key, isDelete: true);
        }

        for (int key = 0; key < 30_000; key++)
        {
            Assert.True(engine.TryGetApplied(BitConverter.GetBytes(key), out _));
        }

        Assert.InRange(
            engine.Ledger.CachedBytes + engine.ReadBack.Bytes + engine.Ledger.Pool.Bytes,
            options.ValueCacheBytesMax / 2, options.ValueCacheBytesMax);

        void Apply(int key, bool isDelete)
        {
            LogId id = new(new Term(1), new LogIndex(++index));
            engine.Apply(
                new ApplyContext(id, new HybridTimestamp(index)),
                [new KeyValueMutation(BitConverter.GetBytes(key), new byte[1000], isDelete)]);
            engine.Publish();
        }
    }

    [Fact]
    public void A_large_value_that_lasts_is_kept_and_not_copied_unless_it_is_a_small_part_of_its_array()
    {
        InMemoryFileSystem disk = new();
        using IKeyValueEngine engine = Open(disk);
        byte[] payload = new byte[20_000];
        payload.AsSpan(10).Fill(7);
        ReadOnlyMemory<byte> large = payload.AsMemory(10, 19_000);
        ReadOnlyMemory<byte> small = payload.AsMemory(10, 5_000);

        engine.Apply(new ApplyContext(new LogId(new Term(1), new LogIndex(1)), new HybridTimestamp(1)),
        [
            new KeyValueMutation("a"u8.ToArray(), large, IsDelete: false) { IsLasting = true },
            new KeyValueMutation("b"u8.ToArray(), small, IsDelete: false) { IsLasting = true },
            new KeyValueMutation("c"u8.ToArray(), large, IsDelete: false),
        ]);

        Assert.True(ValueOf("a"u8, engine).Equals(large), "the same bytes of the same array");
        Assert.False(ValueOf("b"u8, engine).Equals(small), "a copy");
        Assert.Equal(small.ToArray(), ValueOf("b"u8, engine).ToArray());
        Assert.False(ValueOf("c"u8, engine).Equals(large), "a copy");
        engine.CaptureCheckpoint(new LogId(new Term(1), new LogIndex(1)), default).Run();
        using IKeyValueEngine again = Open(disk.CrashClone());
        Assert.Equal(large.ToArray(), ValueOf("a"u8, again).ToArray());

        static IKeyValueEngine Open(InMemoryFileSystem disk) => new CopyOnWriteEngineFactory().Open(
            disk, new SegmentRecordLogFactory(), EngineRig.Directory, new KeyValueEngineOptions());

        static ReadOnlyMemory<byte> ValueOf(ReadOnlySpan<byte> key, IKeyValueEngine engine)
        {
            Assert.True(engine.TryGetApplied(key, out KeyValueRecord record));
            return record.Value;
        }
    }
}
