using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Compaction;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Testing.Conformance;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

/// <summary>Checkpoints and compaction, without further writes, return the disk space of deleted data.</summary>
public sealed class EngineSpaceTests
{
    private const int Segment = 1 << 13;
    private const int Keys = 1000;

    private static readonly TableSizes Sizes =
        new() { TableBytes = Segment, BlockBytes = 1024, InlineBytes = 256, Compresses = false };

    [Theory]
    [InlineData(0, Keys, false)]
    [InlineData(0, Keys, true)]
    [InlineData(0, 700, false)]
    [InlineData(300, Keys, false)]
    [InlineData(300, Keys, true)]
    public void Deleted_keys_return_their_space(int from, int before, bool restarts)
    {
        using EngineRig rig = Filled();
        long full = Used(rig);
        Delete(rig, key => key >= from && key < before);
        if (restarts)
        {
            rig.Checkpoint();
            rig.Restart(rig.Disk.CrashClone());
        }

        Reclaim(rig);

        Assert.InRange(Used(rig), 0, (full * rig.Now.Keys.Count / Keys) + (10 * Segment));
        rig.Restart(rig.Disk.CrashClone());
        rig.AssertNow();
    }

    [Fact]
    public void Overwriting_with_smaller_values_returns_space()
    {
        using EngineRig rig = Filled();
        long full = Used(rig);
        Put(rig, valueBytes: 1);

        Reclaim(rig);

        Assert.InRange(Used(rig), 0, full / 5);
    }

    [Fact]
    public void A_busy_store_leaves_a_little_garbage_to_a_later_poll()
    {
        using EngineRig rig = Filled();
        Put(rig, valueBytes: 1);
        Reclaim(rig);
        Compactor compactor = ((LsmEngine)rig.Engine).Compactor;
        ManifestStore store = ((LsmEngine)rig.Engine).Store;
        Put(rig, valueBytes: 0);
        rig.Checkpoint();
        Manifest flushed = store.Current;

        compactor.Step(isBusy: true);
        Assert.Same(flushed, store.Current);
        Assert.True(compactor.NeedsPolling);

        compactor.Step();
        Assert.NotSame(flushed, store.Current);
    }

    [Fact]
    public void An_installed_snapshot_returns_the_space_of_the_old_state()
    {
        using EngineRig rig = Filled();
        rig.Miss([.. rig.Now.Keys.Keys.Skip(1).Select(EngineRig.Delete)]);
        rig.Install();

        Reclaim(rig);

        Assert.InRange(Used(rig), 0, 5 * Segment);
    }

    [Fact]
    public void Steady_overwrites_need_no_extra_checkpoints()
    {
        using EngineRig rig = Filled();
        for (int round = 0; round < 6; round++)
        {
            Put(rig, valueBytes: 500);
            Assert.False(rig.Engine.HasReclaimableSpace);
            rig.Checkpoint();
            Reclaim(rig);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Space_that_a_snapshot_holds_returns_when_it_is_disposed(bool isLasting)
    {
        using EngineRig rig = Filled();
        ModelState state = rig.Now;
        using (IKeyValueSnapshot held = isLasting ? rig.Engine.CaptureLastingSnapshot() : rig.Engine.CaptureSnapshot())
        {
            Delete(rig, _ => true);
            Reclaim(rig);
            state.AssertEquals(held, []);
        }

        Reclaim(rig);

        Assert.InRange(Used(rig), 0, 5 * Segment);
    }

    [Fact]
    public void Versions_in_the_window_keep_their_space_until_one_entry_moves_log_time()
    {
        using EngineRig rig = Filled(window: 10_000);
        ModelState state = rig.Now;
        Delete(rig, _ => true);
        Reclaim(rig);
        using (IKeyValueSnapshot earlier = rig.Engine.CaptureSnapshotAt(state.Timestamp)!)
        {
            state.AssertEquals(earlier, []);
        }

        for (int entry = 0; entry < 4000; entry++)
        {
            rig.Miss();
        }

        rig.Apply();
        rig.Engine.Publish();
        Reclaim(rig);

        Assert.InRange(Used(rig), 0, 5 * Segment);
    }

    [Theory]
    [InlineData(3, false)]
    [InlineData(7, false)]
    [InlineData(3, true)]
    public void A_nearly_full_disk_gets_space_back_from_scattered_deletes(int deletedOfTen, bool hasLargeValues)
    {
        using EngineRig rig = Filled(reserve: 16 * Segment, hasLargeValues: hasLargeValues);
        LeaveFree(rig, 9 * Segment);
        Delete(rig, key => key % 10 < deletedOfTen);

        Reclaim(rig);

        Assert.InRange(rig.Disk.GetFreeBytes(), 15 * Segment, long.MaxValue);
        rig.Restart(rig.Disk.CrashClone());
        rig.AssertNow();
    }

    [Fact]
    public void A_step_leaves_the_space_that_checkpoints_need_and_resumes_when_there_is_more()
    {
        using EngineRig rig = Filled();
        long full = Used(rig);
        Put(rig, valueBytes: 100);
        rig.Checkpoint();
        (InMemoryFileSystem disk, long least) = (rig.Disk, long.MaxValue);
        rig.Restart(disk, new InterceptingFileSystem(disk, _ => least = Math.Min(least, disk.GetFreeBytes())));
        LeaveFree(rig, 30 * Segment);

        Reclaim(rig, promisedBytes: (30 * Segment) - 100);

        // Moving a table to another level rewrites only the manifest.
        Assert.InRange(least, 28 * Segment, long.MaxValue);
        Assert.InRange(Used(rig), full, long.MaxValue);
        Assert.True(((LsmEngine)rig.Engine).Compactor.NeedsPolling);
        Reclaim(rig);
        Assert.InRange(Used(rig), 0, full / 2);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 30)]
    public void Steps_that_are_cancelled_while_writes_go_on_lose_nothing(int seed, int window)
    {
        Random random = new(seed);
        KeyValueEngineOptions options = KeyValueEngineSuite.Options(window, 2000, 0.1);
        options.DiskReserveBytes = 1 << 30;
        using EngineRig rig = new(new LsmEngineFactory(Sizes), options, new InMemoryFileSystem(), seed)
        {
            Keys = 300,
        };
        for (int round = 1; round <= 120; round++)
        {
            IBackgroundWork work =
                rig.Engine.CaptureCheckpoint(rig.Now.Id, EngineRig.Bytes($"attached to {rig.Now.Id}"));
            rig.ApplyRandom(20);
            rig.Engine.Publish();
            rig.Disk.CapacityBytes = random.Next(3) == 0 ? 1L << 25 : 1L << 40;
            work.Run();
            work.Completed();
            rig.AssertNow();
            if (round % 15 == 0)
            {
                rig.Restart(rig.Disk.CrashClone());
            }
        }

        Assert.InRange(Used(rig), 0, 20 * Segment);
    }

    [Fact]
    public void A_power_loss_loses_nothing_and_reclaiming_resumes()
    {
        using EngineRig rig = Filled();
        long full = Used(rig);
        List<InMemoryFileSystem> images = [];
        InMemoryFileSystem disk = rig.Disk.CrashClone();
        rig.Restart(disk, new InterceptingFileSystem(disk, _ => images.Add(disk.CrashClone())));
        Delete(rig, key => key % 20 != 0);
        Reclaim(rig);

        Assert.InRange(images.Count, 50, 1000);
        foreach (InMemoryFileSystem image in images.Where((_, at) => at % 3 == 0))
        {
            rig.Restart(image);
            Reclaim(rig);
            Assert.InRange(Used(rig), 0, full / 4);
        }
    }

    private static EngineRig Filled(int window = 0, long reserve = 0, bool hasLargeValues = false)
    {
        KeyValueEngineOptions options = KeyValueEngineSuite.Options(window, 2000, 0.5);
        options.DiskReserveBytes = reserve;
        LsmEngineFactory engines = new(hasLargeValues ? Sizes with { LargeValueBytes = 400 } : Sizes);
        EngineRig rig = new(engines, options, new InMemoryFileSystem(), seed: 1);
        ((LsmEngine)rig.Engine).IsCompactedByOwner = true;
        Put(rig, valueBytes: 500);
        rig.Checkpoint();
        Assert.False(rig.Engine.HasReclaimableSpace);
        return rig;
    }

    private static void Put(EngineRig rig, int valueBytes)
    {
        rig.Apply([.. Enumerable.Range(0, Keys).Select(key => EngineRig.Put($"{key}", new string('v', valueBytes)))]);
        rig.Engine.Publish();
    }

    private static void Delete(EngineRig rig, Func<int, bool> isDeleted)
    {
        foreach (int key in Enumerable.Range(0, Keys).Where(isDeleted))
        {
            rig.Apply(EngineRig.Delete($"{key}"));
            rig.Engine.Publish();
        }
    }

    private static void Reclaim(EngineRig rig, long promisedBytes = 0)
    {
        var engine = (LsmEngine)rig.Engine;
        engine.IsCompactedByOwner = true;
        for (int steps = 0; steps == 0 || engine.HasReclaimableSpace || engine.Compactor.IsDue; steps++)
        {
            Assert.True(steps < 3000, "reclaiming does not end");
            if (engine.HasReclaimableSpace)
            {
                rig.Checkpoint();
            }

            engine.Compactor.Step(promisedBytes);
            engine.Refresh();
        }

        rig.AssertNow();
    }

    private static void LeaveFree(EngineRig rig, long bytes) =>
        rig.Disk.CapacityBytes += bytes - rig.Disk.GetFreeBytes();

    private static long Used(EngineRig rig) => rig.Disk.CapacityBytes - rig.Disk.GetFreeBytes();
}
