using Replication.Groups.Repair;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Storage.Tables;

namespace Replication.Tests.Repair;

public sealed class ScrubTests
{
    private readonly InMemoryFileSystem _files = new();
    private readonly Table[] _tables;

    public ScrubTests()
    {
        using LsmEngine engine = Open();
        byte[] bytes = new byte[3000];
        new Random(1).NextBytes(bytes);
        LogId id = new(new Term(1), new LogIndex(1));
        engine.Apply(
            new ApplyContext(id, new HybridTimestamp(1)),
            [.. bytes.Chunk(50).Select(part => new KeyValueMutation(part, part, IsDelete: false))]);
        IBackgroundWork checkpoint = engine.CaptureCheckpoint(id, bytes);
        checkpoint.Run();
        checkpoint.Completed();
        _tables = [.. engine.Store.Current.AllTables.Where(t => !t.Info.IsInline).OrderBy(t => t.Info.Number)];
    }

    [Fact]
    public void A_pass_reaches_the_last_file_with_a_restart_after_every_step()
    {
        Assert.True(_tables.Length > 3);

        foreach (Table table in _tables)
        {
            using LsmEngine engine = Open();
            if (table == _tables[^1])
            {
                Overwrite(table.Path);
            }

            Assert.Equal(table.Info.Length, engine.Scrubber.Step().Bytes);
            Assert.Equal(table == _tables[^1], engine.Store.Folder.Damage is not null);
        }
    }

    [Fact]
    public void A_damaged_manifest_is_written_again_and_a_damaged_position_is_ignored()
    {
        using (LsmEngine engine = Open())
        {
            Overwrite("state/manifest");
            Assert.True(engine.Scrubber.Step().RewroteManifest);
        }

        Overwrite("state/scrub");
        using LsmEngine reopened = Open();
        Assert.Equal((_tables[0].Info.Length, false), reopened.Scrubber.Step());
    }

    [Fact]
    public void An_engine_opens_with_a_damaged_attachment_or_manifest_and_keeps_its_files()
    {
        string[] paths;
        using (LsmEngine intact = Open())
        {
            paths = [intact.Store.Current.Attachment[0].Path, "state/manifest"];
        }

        IReadOnlyList<string> names = _files.List("state");
        foreach (string path in paths)
        {
            Overwrite(path);
            using LsmEngine engine = Open();
            Assert.Equal(path, engine.Store.Folder.Damage?.File);
            Assert.Equal(names, _files.List("state"));
        }
    }

    [Fact]
    public void All_groups_share_one_rate()
    {
        ScrubBudget budget = new();
        Instant now = new(1);
        for (int group = 0; group < 5; group++)
        {
            Assert.Equal(now + TimeSpan.FromSeconds(group), budget.Reserve(now, ScrubBudget.BytesPerSecond));
        }
    }

    private LsmEngine Open() => (LsmEngine)new LsmEngineFactory(TableSizes.Tiny)
        .Open(_files, new SegmentRecordLogFactory(), "state", new() { IsRepairedByOwner = true });

    private void Overwrite(string path)
    {
        using IFile file = _files.Open(path, FileOpenMode.Existing);
        file.Write(20, "damage"u8);
    }
}
