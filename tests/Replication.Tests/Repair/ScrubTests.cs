using Replication.Groups.Repair;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Tables;
using Replication.Tests.Storage.Engine;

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
    public void Compaction_and_the_scrub_put_off_a_file_that_they_may_not_open()
    {
        InterceptingFileSystem files = new(_files, _ => { });
        using LsmEngine engine = Open(files);
        engine.IsCompactedByOwner = true;
        for (int index = 2; index < 10; index++)
        {
            LogId id = new(new Term(1), new LogIndex(index));
            engine.Apply(
                new ApplyContext(id, new HybridTimestamp(index)),
                [.. _tables.Select(table => table.Info.FirstKey).Where(key => key.Length > 0)
                    .Select(key => new KeyValueMutation(key, key, IsDelete: false))]);
            IBackgroundWork checkpoint = engine.CaptureCheckpoint(id, default);
            checkpoint.Run();
            checkpoint.Completed();
        }

        int refusals = 0;
        files.Reading = () =>
        {
            refusals++;
            throw new StorageFailedException("Denied.", new UnauthorizedAccessException()) { IsRefusedRead = true };
        };
        Compact();
        Assert.True(refusals > 0 && engine.Compactor.NeedsPolling);
        Assert.False(engine.Scrubber.Step().RewroteManifest);
        Assert.Null(engine.Store.Folder.Damage);

        (files.Reading, long written) = (null, engine.Store.WrittenBytes);
        Compact();
        Assert.True(engine.Store.WrittenBytes > written);

        void Compact()
        {
            do
            {
                engine.Compactor.Step();
            }
            while (engine.Compactor.IsDue);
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

    private LsmEngine Open(IFileSystem? files = null) => (LsmEngine)new LsmEngineFactory(TableSizes.Tiny)
        .Open(files ?? _files, new SegmentRecordLogFactory(), "state", new() { IsRepairedByOwner = true });

    private void Overwrite(string path)
    {
        using IFile file = _files.Open(path, FileOpenMode.Existing);
        file.Write(20, "damage"u8);
    }
}
