using System.Collections.Concurrent;
using System.Globalization;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine.Model;

namespace Replication.Tests.Storage.Engine;

[Trait("Size", "Large")]
public sealed class EngineModelTests
{
    [Fact]
    public void Random_programs_on_a_failing_disk_match_the_model()
    {
        int seeds = int.Parse(
            Environment.GetEnvironmentVariable("ENGINE_SEEDS") ?? TestSize.Of("8", "20"), CultureInfo.InvariantCulture);
        HashSet<string> reached = [];
        Assert.All(Enumerable.Range(1, seeds), seed =>
        {
            using ModelRun run = new(seed, reached);
            run.Run(actions: 1_500);
        });

        string[] wanted =
        [
            .. Enumerable.Range(0, 7).Select(level => $"level {level}"),
            "flush during compaction", "install during compaction", "failed flush", "failed install",
            "failed compaction", "WouldBlock", "NoSpace", "SyncErrorKeepsPages", "SyncErrorReverts", "PowerLoss",
            "spill", "failed spill", "spill over Captured flush", "spill over Running flush",
            "spill over Durable flush",
        ];
        Assert.Empty(wanted.Except(reached));
    }

    [Fact]
    public void Random_programs_with_history_flushes_match_the_model()
    {
        HashSet<string> reached = [];
        Assert.All(Enumerable.Range(1, 10), seed =>
        {
            using ModelRun run = new(seed, reached, flushesHistory: true);
            run.Run(actions: 1_500);
        });

        string[] wanted = ["history during compaction", "spill over Captured history", "spill over Durable history"];
        Assert.Empty(wanted.Except(reached));
    }

    [Fact]
    public async Task Readers_on_other_threads_see_exact_states_during_flushes_spills_and_compactions()
    {
        const int Keys = 300;
        using ModelledEngine pair = new(
            new InMemoryFileSystem(), TableSizes.Tiny, new BlockCache(16 << 10, 4), budget: new(spillBytes: 8 << 10));
        ConcurrentDictionary<long, ModelState> states = new() { [0] = pair.Model };
        RandomEntries entries = new(new Random(1), Keys);
        for (int round = 0; round < 40; round++)
        {
            IBackgroundWork flush = pair.Engine.CaptureCheckpoint(pair.Model.Id, default);
            Action[] actors = [Write, flush.Run, Compact, () => Read(2 * round), () => Read((2 * round) + 1)];
            await Task.WhenAll(actors.Select(actor => Task.Factory.StartNew(
                actor, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
            flush.Completed();
        }

        Assert.NotEqual(0, pair.Engine.Limiter.Spills);
        pair.Flush();
        pair.Compact();
        pair.CheckAll();
        pair.CheckFiles();

        void Write()
        {
            for (int i = 0; i < 60; i++)
            {
                entries.Apply(pair);
                states[pair.Model.Index] = pair.Model;
                pair.Engine.Publish();
                pair.Engine.Refresh();
            }
        }

        void Compact()
        {
            for (int i = 0; i < 30; i++)
            {
                pair.Engine.Compactor.Step();
            }
        }

        void Read(int seed)
        {
            Random random = new(seed);
            RandomEntries draws = new(random, Keys);
            for (int i = 0; i < 20; i++)
            {
                using var snapshot = (EngineSnapshot)pair.Engine.CaptureSnapshot();
                (ModelState model, KeySpace space) = (states[snapshot.Id.Index.Value], draws.Space());
                string key = draws.Key(model[space]);
                model.CheckCursor(snapshot, space, random, () => draws.Key(model[space]));
                model.CheckRow(
                    space, key, snapshot.Find(space, ModelState.BytesOf(key)), row => snapshot.RecordOf(row).Value);
            }
        }
    }

    [Fact]
    public void Keys_and_values_around_every_default_size_survive_compaction_and_restart()
    {
        (InMemoryFileSystem files, Random random) = (new(), new(1));
        using ModelledEngine pair = new(files, new TableSizes());
        int[] sizes = [2, 128, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20];
        for (int round = 0; round < 4; round++)
        {
            pair.BeginEntry();
            foreach (int size in sizes)
            {
                byte[] value = new byte[size + round - 2];
                random.NextBytes(value);
                pair.Write(new string('k', Math.Max(1, size - round)), value);
                pair.Append(KeySpace.System, pair.Model[KeySpace.System].Next, value, default);
            }

            pair.Flush();
            pair.Compact();
        }

        using ModelledEngine reopened = new(files.CrashClone(), new TableSizes()) { Model = pair.Model };
        reopened.CheckAll();
    }

    [Fact]
    public void A_scan_whose_snapshot_is_disposed_fails_instead_of_ending_early()
    {
        using ModelledEngine pair = new(new InMemoryFileSystem(), TableSizes.Tiny);
        pair.BeginEntry();
        pair.Write("a", []);
        pair.Write("b", []);
        EngineSnapshot snapshot = pair.Engine.CaptureApplied();
        using IEnumerator<KeyValueRecord> scan = snapshot.Scan(default, default).GetEnumerator();
        Assert.True(scan.MoveNext());
        snapshot.Dispose();
        Assert.Throws<ObjectDisposedException>(() => scan.MoveNext());
    }

    [Fact]
    public void An_entry_with_an_oversized_value_changes_nothing()
    {
        using ModelledEngine pair = new(new InMemoryFileSystem(), TableSizes.Tiny);
        ApplyContext first = new((pair.Model with { Index = 1 }).Id, ModelState.TimeOf(1));
        KeyValueMutation fits = new(new byte[1], new byte[1], IsDelete: false);
        Assert.Throws<ArgumentException>(
            () => pair.Engine.Apply(first, [fits, fits with { Value = new byte[pair.Engine.MaxRecordBytes] }]));
        pair.CheckAll();
    }
}
