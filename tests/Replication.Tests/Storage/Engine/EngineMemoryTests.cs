using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

public sealed class EngineMemoryTests
{
    private const int Cache = 1 << 20;

    [Fact]
    public void Index_bytes_follow_the_live_keys_through_deletes_restarts_and_installs()
    {
        using EngineRig rig = NewRig();
        Action[] steps =
        [
            () => rig.ApplyRandom(200),
            rig.Checkpoint,
            () => rig.ApplyRandom(200),
            rig.Checkpoint,
            rig.Reopen,
            () =>
            {
                rig.Miss(EngineRig.Put(new string('k', 5000), "v"));
                rig.Install();
            },
            () => rig.Apply([.. rig.Now.Keys.Keys.Select(EngineRig.Delete)]),
        ];
        foreach (Action step in steps)
        {
            step();
            Assert.Equal(rig.Now.Keys.Keys.Sum(key => key.Length + 64), rig.Engine.IndexBytes);
        }
    }

    [Theory]
    [InlineData(0, 0, 24)]
    [InlineData(1, 1, 56)]
    [InlineData(8000, 10_000, 10_024)]
    [InlineData(8000, 1_000_000, 8024)]
    public void A_value_counts_with_the_array_that_it_holds(int valueBytes, int arrayBytes, int expected)
    {
        using EngineRig rig = NewRig();
        rig.Apply(new KeyValueMutation(new byte[1], new byte[arrayBytes].AsMemory(^valueBytes), false));
        Assert.Equal(241 + expected, rig.Engine.UnwrittenBytes);
        rig.Checkpoint();
        Assert.Equal(expected, Engine(rig).Ledger.CachedBytes);

        rig.Apply(EngineRig.Delete("\0"));
        rig.Engine.Publish();

        Assert.Equal(0, Engine(rig).Ledger.CachedBytes);
    }

    [Fact]
    public void A_tombstone_counts_as_unwritten_with_its_key()
    {
        using EngineRig rig = NewRig();
        string key = new('k', 1000);

        rig.Apply(EngineRig.Put(key, "v"), EngineRig.Delete(key));

        Assert.Equal(1240, rig.Engine.UnwrittenBytes);
    }

    [Fact]
    public void A_deleted_key_leaves_memory_though_an_older_record_stays()
    {
        using EngineRig rig = NewRig();
        Write(rig, "a", 3, 1);
        WeakReference key = StoredKey(rig, "a1"u8);

        rig.Apply(EngineRig.Delete("a1"));
        Write(rig, "b", 1, 1);
        Write(rig, "c", 1, 1);
        GC.Collect();

        Assert.False(key.IsAlive);
    }

    [Fact]
    public void A_large_read_displaces_enough_small_values()
    {
        using EngineRig rig = NewRig();
        Write(rig, "a", 8000, 1);
        Write(rig, "b", 1, Cache / 2);
        rig.Reopen();

        using IKeyValueSnapshot snapshot = rig.Engine.CaptureSnapshot();
        foreach (KeyValueRecord _ in snapshot.Scan(default, default))
        {
            Assert.InRange(Engine(rig).ReadBack.Bytes, 1, Cache);
        }
    }

    [Fact]
    public void Large_writes_displace_enough_small_values()
    {
        using EngineRig rig = NewRig();
        Write(rig, "a", 11_000, 1);
        Write(rig, "b", 1, Cache / 2);

        rig.Apply(EngineRig.Put("c", new string('v', Cache / 2)));
        rig.Engine.Publish();

        Assert.InRange(Engine(rig).Ledger.CachedBytes, Cache / 2, Cache / 8 * 5);
    }

    [Fact]
    public void Engines_share_a_cache_budget_and_a_closed_one_returns_its_part()
    {
        KeyValueEngineOptions options = new KeyValueEngineOptions().WithSharedCache(Cache);
        using EngineRig first = NewRig(options);
        using (EngineRig second = NewRig(options))
        {
            Assert.InRange(Fill(first), Cache * 0.9, Cache);
            Assert.InRange(Fill(second), Cache * 0.4, Cache * 0.5);
            Assert.InRange(Fill(first) + Fill(second), Cache * 0.9, Cache);
        }

        Assert.InRange(Fill(first), Cache * 0.9, Cache);

        static long Fill(EngineRig rig)
        {
            Write(rig, "a", 400, 5000);
            rig.AssertNow();
            return Engine(rig).Ledger.CachedBytes + Engine(rig).ReadBack.Bytes;
        }
    }

    [Fact]
    public void The_version_of_an_evicted_value_is_known_without_reading_it()
    {
        using EngineRig rig = NewRig();
        Write(rig, "a", 1, 5000);
        LogIndex written = rig.Now.Id.Index;
        Assert.False(rig.Engine.HasValuesOnDiskOnly || rig.Engine.AppliedNeedsDisk("a0"u8));
        Write(rig, "b", 400, 5000);

        Assert.True(rig.Engine.TryGetAppliedVersion("a0"u8, out LogIndex version));

        Assert.Equal(written, version);
        Assert.True(rig.Engine.HasValuesOnDiskOnly && rig.Engine.AppliedNeedsDisk("a0"u8));
        rig.Apply(EngineRig.Delete("a0"));
        Assert.False(rig.Engine.TryGetAppliedVersion("a0"u8, out _));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference StoredKey(EngineRig rig, ReadOnlySpan<byte> key)
    {
        Assert.True(rig.Engine.TryGetApplied(key, out KeyValueRecord record));
        Assert.True(MemoryMarshal.TryGetArray(record.Key, out ArraySegment<byte> stored));
        return new WeakReference(stored.Array);
    }

    private static EngineRig NewRig(KeyValueEngineOptions? options = null) => new(
        new CopyOnWriteEngineFactory(), options ?? KeyValueEngineSuite.Options(0, Cache, 0.5),
        new InMemoryFileSystem(), seed: 1);

    private static CopyOnWriteEngine Engine(EngineRig rig) => (CopyOnWriteEngine)rig.Engine;

    private static void Write(EngineRig rig, string prefix, int keys, int valueBytes)
    {
        rig.Apply([.. Enumerable.Range(0, keys).Select(i => EngineRig.Put(prefix + i, new string('v', valueBytes)))]);
        rig.Engine.Publish();
        rig.Checkpoint();
    }
}
