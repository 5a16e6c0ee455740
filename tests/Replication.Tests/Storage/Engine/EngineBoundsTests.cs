using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine.Model;

namespace Replication.Tests.Storage.Engine;

/// <summary>Bounds on the engine's work and resources. They are counted, not timed.</summary>
[Trait("Size", "Large")]
public sealed class EngineBoundsTests
{
    private readonly InMemoryFileSystem _files = new();
    private readonly Random _random = new(1);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void The_reader_of_a_queue_passes_few_tombstones(bool reverse, bool requeues)
    {
        const int Items = 6_000;
        using ModelledEngine pair = new(_files, new TableSizes());
        Fill(pair, Items, valueBytes: 4);
        SortedSet<int> queue = [.. Enumerable.Range(0, Items)];
        (long passed, int taken) = (0, 0);
        for (; queue.Count > 0; taken++)
        {
            int head = reverse ? queue.Max : queue.Min;
            using EngineSnapshot snapshot = pair.Engine.CaptureApplied();
            using var cursor = (LiveCursor)snapshot.OpenCursor(KeySpace.User, default, default, reverse);
            Assert.True(cursor.Seek(default));
            Assert.Equal(KeyOf(head), ModelState.TextOf(cursor.Key));
            passed += cursor.PassedTombstones;

            pair.BeginEntry();
            pair.Write(KeyOf(head), null);
            queue.Remove(head);
            if (requeues && taken % 5 == 0)
            {
                int again = reverse ? _random.Next(head, Items) : _random.Next(head + 1);
                pair.Write(KeyOf(again), []);
                queue.Add(again);
            }

            if (taken % 2_000 == 1_999)
            {
                pair.Flush();
            }
        }

        // Without skipping, the mean would be half the items.
        Assert.InRange(passed / taken, 1, 100);
    }

    [Fact]
    public void Compactions_leave_large_values_in_their_files()
    {
        using ModelledEngine pair = new(_files, TableSizes.Tiny with { TableBytes = 8 << 10 });
        Fill(pair, keys: 100, valueBytes: 2_000);
        Manifest before = pair.Engine.Store.Current;
        for (int round = 0; round < 20; round++)
        {
            pair.BeginEntry();
            for (int key = 0; key < 100; key++)
            {
                pair.Write(KeyOf(key) + "+", [(byte)round]);
            }

            pair.Flush();
            pair.Compact();
        }

        Assert.Empty(before.Trees[0].Tables.Intersect(pair.Engine.Store.Current.AllTables));
        Assert.NotEmpty(before.ValueFiles);
        Assert.Equal(before.ValueFiles, pair.Engine.Store.Current.ValueFiles);
        pair.CheckAll();
    }

    [Fact]
    public void A_tiny_group_lives_in_its_manifest_and_holds_no_open_file()
    {
        BlockCache cache = new(capacityBytes: 1);
        using ModelledEngine pair = new(_files, new TableSizes(), cache);
        for (int round = 0; round < 30; round++)
        {
            Fill(pair, keys: 20, valueBytes: 100);
            pair.Append(KeySpace.System, round, new byte[50], default);
            pair.CheckAll();
            Assert.Equal([ManifestForm.FileName], _files.List("engine"));
            Assert.Equal(0, cache.OpenFiles.Count);
        }
    }

    [Fact]
    public void Groups_stay_within_their_shared_cache_and_descriptors()
    {
        BlockCache cache = new(32 << 10, maxOpenFiles: 5);
        ModelledEngine[] groups =
            [.. Enumerable.Range(0, 3).Select(group => new ModelledEngine(_files, TableSizes.Tiny, cache, $"{group}"))];
        Array.ForEach(groups, group => Fill(group, keys: 500, valueBytes: 100));
        foreach (ModelledEngine group in groups)
        {
            group.CheckAll();
            Assert.InRange(cache.AllocatedBytes, 1, 32 << 10);
            Assert.Equal(5, cache.OpenFiles.Count);
        }

        Assert.True(cache.Evictions > 0 && cache.OpenFiles.Evictions > 0);
        Array.ForEach(groups, group => group.Dispose());
        Assert.Equal(0, cache.OpenFiles.Count);
    }

    [Theory]
    [InlineData(400, 1, 1)]
    [InlineData(400, 4, 1)]
    [InlineData(600, 1, 4)]
    public void A_lookup_needs_one_block_in_a_store_of_up_to_half_the_cache(int keys, int flushes, int blocks)
    {
        BlockCache cache = new(1 << 20);
        using ModelledEngine pair = new(_files, new TableSizes(), cache);
        for (int flush = 0; flush < flushes; flush++)
        {
            Fill(pair, keys, valueBytes: 1_000);
        }

        Assert.False(cache.CanHold(pair.Engine.DataBytes));
        Assert.Single(pair.Engine.Store.Current.Trees[(int)KeySpace.User].Runs);
        long before = cache.Hits + cache.Misses;
        for (int key = 0; key < keys; key++)
        {
            Assert.NotNull(pair.Engine.Find(KeySpace.User, ModelState.BytesOf(KeyOf(key))));
        }

        Assert.Equal(blocks * keys, cache.Hits + cache.Misses - before);
    }

    private static string KeyOf(int number) => $"k{number:D6}";

    private void Fill(ModelledEngine pair, int keys, int valueBytes)
    {
        pair.BeginEntry();
        for (int key = 0; key < keys; key++)
        {
            byte[] value = new byte[valueBytes];
            _random.NextBytes(value);
            pair.Write(KeyOf(key), value);
        }

        pair.Flush();
        pair.Compact();
    }
}
