using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Compaction;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using static Replication.Tests.Storage.Tables.TestRows;

namespace Replication.Tests.Storage.Compaction;

public sealed class CompactionTests
{
    private const int Bottom = TableTree.BottomLevel;

    // Two tables of a few rows fill a step.
    private static readonly TableSizes Sizes = new() { TableBytes = 300, InlineBytes = 0, TopRuns = 1 };

    private ManifestStore _store = Open(Sizes);

    // Each letter is a key, a capital is its tombstone, and spaces separate the lower tables.
    [Theory]
    [InlineData("ac", "cd", "acd")]
    [InlineData("de", "cd", "cde")]
    [InlineData("ab", "cd", "abcd")]
    [InlineData("aC", "cd", "ad")]
    [InlineData("A", "cd", "cd")]
    [InlineData("aeIz", "ab cd ef gh ij kl", "abcdefghjklz")]
    [InlineData("AE", "ab cd ef gh", "bcdfgh")]
    public void Tables_that_touch_merge_and_no_tombstone_reaches_the_bottom(string upper, string lower, string left)
    {
        SortedRun input = RunOf(0, upper);
        Store(input, RunOf(Bottom, lower));

        Run(new(0, [input], Bottom));

        Assert.Equal(left, KeysOfOnlyRun());
    }

    [Fact]
    public void A_step_keeps_the_small_table_that_the_previous_step_wrote()
    {
        _store = Open(Sizes with { InlineBytes = 290 });
        SortedRun input = RunOf(0, "AE");
        Store(input, RunOf(Bottom, "ab cd ef"));

        Run(new(0, [input], Bottom));

        Assert.Equal("bcdf", KeysOfOnlyRun());
    }

    [Fact]
    public void Rewriting_an_older_run_leaves_the_newer_run_above_it()
    {
        (SortedRun newer, SortedRun older) = (RunOf(0, "A"), RunOf(0, "a"));
        Store(newer, older);

        Run(new(0, [older], 0));

        Assert.Equal([1L, 0L], _store.Current.Trees[0].Tables.Select(table => table.Info.Tombstones));
    }

    [Fact]
    public void A_few_tombstones_move_down_instead_of_being_rewritten_forever()
    {
        _store = Open(Sizes with { TopRuns = 2 });
        Store(RunOf(0, "A"), RunOf(Bottom, "a b c d e f g h i j k l m n o p q r s t"));

        Assert.Equal(Bottom, Plan()!.Level);
    }

    [Fact]
    public void A_job_is_not_continued_in_an_installed_state()
    {
        Store(RunOf(0, "az"), RunOf(Bottom, "ab cd ef gh"));
        Compactor compactor = new(_store, deadRatio: 0.5, reserveBytes: 0);
        compactor.Step();
        Assert.Equal(1, _store.TopRuns);
        using PinnedManifest reader = _store.Pin();
        _store.Commit(_ => new Manifest { Generation = 1 });

        compactor.Step();

        Assert.Empty(_store.Current.AllTables);
    }

    [Fact]
    public void A_backlog_delays_writes_only_while_compaction_can_run()
    {
        Store([.. Enumerable.Range(0, 4).Select(_ => RunOf(0, "aB"))]);
        Compactor compactor = new(_store, deadRatio: 0.5, reserveBytes: 0);
        Assert.Equal((true, true), (compactor.IsDue, compactor.IsBehind));

        _store.ReportLost();
        compactor.Step();
        Assert.Equal((false, false), (compactor.IsDue, compactor.IsBehind));

        _store.Folder.ForgetDamage();
        Assert.Equal((true, true), (compactor.IsDue, compactor.IsBehind));

        compactor.Step(promisedBytes: _store.Folder.Files.GetFreeBytes());
        Assert.Equal((false, false), (compactor.IsDue, compactor.IsBehind));
    }

    [Fact]
    public void A_stopped_compactor_changes_nothing()
    {
        Store(RunOf(0, "a"));
        Manifest before = _store.Current;
        Compactor compactor = new(_store, deadRatio: 0.5, reserveBytes: 0);

        compactor.Stop();
        compactor.Step();

        Assert.Same(before, _store.Current);
        Assert.False(compactor.IsDue);
    }

    [Fact]
    public void The_history_index_loses_exactly_the_rows_below_its_floor()
    {
        using RunWriter writer = new(_store.Folder, 0) { IsIndex = true };
        foreach (byte offset in "abc"u8)
        {
            writer.Add([.. new byte[7], offset], FieldsOf(0));
        }

        writer.Add("short"u8, FieldsOf(0));
        TableTree tree = new() { Runs = [new(Bottom, writer.Finish().Tables)] };
        _store.Commit(current => current.WithTree(Manifest.IndexTree, tree) with { IndexFloor = 'c' });

        Run(Plan());

        Assert.Equal(new string('\0', 7) + "c", KeysOfOnlyRun(Manifest.IndexTree));
        Assert.Null(Plan());
    }

    [Fact]
    public void The_bottom_level_is_never_pushed_down_whatever_its_size_and_garbage()
    {
        _store = Open(Sizes with { BaseLevelTables = 1, TableBytes = 1, LevelRatio = 2 });
        Store(RunOf(Bottom, "A B C"));

        Assert.Null(Plan());
    }

    [Fact]
    public void A_tombstone_stays_above_the_row_that_it_hides()
    {
        SortedRun input = RunOf(0, "A");
        Store(input, RunOf(Bottom, "a"));

        Run(new(0, [input], Bottom - 1));

        Assert.Equal(1, Assert.Single(_store.Current.Trees[0].TablesAt(Bottom - 1)).Info.Tombstones);
    }

    [Fact]
    public void A_step_that_an_installation_overtakes_leaves_no_row_and_no_file()
    {
        SortedRun input = RunOf(0, "az");
        Store(input, RunOf(Bottom, "ab cd ef gh"));
        using (PinnedManifest pinned = _store.Pin())
        {
            _store.Commit(_ => new Manifest { Generation = 1 });
            Assert.Null(new CompactionStep(_store, pinned, new(0, [input], Bottom), [], _ => { }).Run());
        }

        _store.Folder.DeleteUnused();
        Assert.Empty(_store.Current.AllTables);
        Assert.Equal(ManifestForm.FileName, Assert.Single(_store.Folder.Files.List("engine")));
    }

    [Fact]
    public void A_job_is_split_only_before_it_has_begun_and_from_its_oldest_run()
    {
        CompactionJob job = new(0, [RunOf(0, "a"), RunOf(0, "a b")], Bottom);

        Assert.Same(job.Inputs[1].Tables[0], Assert.Single(job.FirstPart()!.Tables));
        Assert.Null(job.FirstPart()!.FirstPart());
        Assert.Null((job with { From = Bytes("b") }).FirstPart());
        Assert.Null((job with { Level = 0 }).FirstPart());
    }

    [Fact]
    public void Rows_never_pass_older_rows_in_a_level_that_is_no_longer_needed()
    {
        Store(RunOf(2, "abc"), RunOf(4, "a"), RunOf(Bottom, "a"));

        CompactionJob job = Plan()!;

        Assert.Equal((2, 4), (job.Inputs[0].Level, job.Level));
    }

    private static ManifestStore Open(TableSizes sizes) =>
        ManifestStore.Open(new(new InMemoryFileSystem(), "engine", new BlockCache(64 << 10), sizes));

    private CompactionJob? Plan() => new CompactionPlanner(_store.Current, _store.Folder.Sizes, deadRatio: 0.5).Plan();

    private string KeysOfOnlyRun(int tree = 0)
    {
        Table[] run = Assert.Single(_store.Current.Trees[tree].Runs).Tables;
        using TableCursor cursor = new(run, reverse: false, ReadMode.Uncached);
        return string.Concat(Scan(cursor));
    }

    private SortedRun RunOf(int level, string tables) => new(level, [.. tables.Split(' ').Select(TableOf)]);

    private Table TableOf(string keys)
    {
        using RunWriter writer = new(_store.Folder, _store.Folder.Generation);
        foreach (char key in keys)
        {
            writer.Add([(byte)char.ToLowerInvariant(key)], char.IsUpper(key) ? Payload.Tombstone : PayloadOf($"{key}"));
        }

        return Assert.Single(writer.Finish().Tables);
    }

    private void Store(params SortedRun[] runs) => _store.Commit(current => current.WithTree(0, new() { Runs = runs }));

    private void Run(CompactionJob? job)
    {
        for (int steps = 0; job is not null; steps++)
        {
            Assert.True(steps < 20, "The job does not end.");
            using PinnedManifest pinned = _store.Pin();
            job = new CompactionStep(_store, pinned, job, [], _ => { }).Run();
        }
    }
}
