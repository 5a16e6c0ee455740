using Replication.Hosting;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Tests.Storage.Engine.Model;

/// <summary>Makes each change to both an engine and its model. The caller runs the compactions.</summary>
internal sealed class ModelledEngine : IDisposable
{
    private const int MaxSteps = 5_000;

    public ModelledEngine(
        IFileSystem files, TableSizes sizes, BlockCache? cache = null, string directory = "engine",
        ApplyBudget? budget = null)
    {
        KeyValueEngineOptions options = new() { SharedCache = cache ?? new BlockCache(64 << 10), ApplyBudget = budget };
        Engine = (LsmEngine)new LsmEngineFactory(sizes).Open(files, new SegmentRecordLogFactory(), directory, options);
        Engine.IsCompactedByOwner = true;
    }

    public LsmEngine Engine { get; }

    public ModelState Model { get; set; } = ModelState.Empty;

    public void BeginEntry()
    {
        Model = Model with { Index = Model.Index + 1 };
        Engine.Apply(new ApplyContext(Model.Id, ModelState.TimeOf(Model.Index)), []);
    }

    /// <summary>Puts a value, or deletes the key if it is null.</summary>
    public void Write(string key, byte[]? value, KeySpace space = KeySpace.User, KeyRevisions revisions = default)
    {
        Engine.Write(space, new(ModelState.BytesOf(key), value, IsDelete: value is null), revisions);
        ModelSpace old = Model[space];
        Model = Model.With(space, old with
        {
            Rows = value is null ? old.Rows.Remove(key) : old.Rows.SetItem(key, new(value, Model.Index, revisions)),
            First = old.First < old.Next && key == ModelState.RecordKey(old.First) ? old.First + 1 : old.First,
        });
    }

    public void Append(KeySpace space, long position, byte[] value, KeyRevisions numbers)
    {
        Engine.Append(space, position, value, numbers);
        ModelSpace old = Model[space];
        Model = Model.With(space, new(
            old.Rows.Add(ModelState.RecordKey(position), new(value, Model.Index, numbers)),
            old.First == old.Next ? position : old.First,
            position + 1));
    }

    public void Trim(KeySpace space, long from, long before)
    {
        Engine.Trim(space, from, before);
        var (rows, first, next) = Model[space];
        while (first < next && (first < from || next > before))
        {
            rows = rows.Remove(ModelState.RecordKey(first < from ? first++ : --next));
        }

        Model = Model.With(space, new(rows, first, next));
    }

    public void Swap()
    {
        Engine.SwapStaging();
        Model = Model.With(KeySpace.User, Model[KeySpace.Staging]).With(KeySpace.Staging, Model[KeySpace.User]);
    }

    public void Flush()
    {
        Engine.Publish();
        IBackgroundWork work = Engine.CaptureCheckpoint(Model.Id, default);
        work.Run();
        work.Completed();
    }

    public void Compact()
    {
        Engine.Publish();
        Engine.Refresh();
        for (int steps = 0; Engine.Compactor.IsDue; steps++)
        {
            Assert.True(steps < MaxSteps, "Compaction does not end.");
            Engine.Compactor.Step();
            Engine.Refresh();
        }
    }

    public void CheckAll()
    {
        using EngineSnapshot snapshot = Engine.CaptureApplied();
        Model.CheckAll(snapshot);
        Assert.Equal(Model[KeySpace.User].Rows.Count, Engine.Keys);
        Assert.Null(Engine.Store.Folder.Damage);
    }

    /// <summary>Checks that the directory has exactly the tables that the manifest lists.</summary>
    public void CheckFiles()
    {
        TableFolder folder = Engine.Store.Folder;
        Assert.Equal(
            Engine.Store.Current.AllTables.Where(table => !table.Info.IsInline)
                .Select(table => FilePath.Name(table.Path)).Order(StringComparer.Ordinal),
            folder.Files.List(folder.Directory)
                .Where(name => name.EndsWith(TableFolder.Extension, StringComparison.Ordinal))
                .Order(StringComparer.Ordinal));
    }

    public void Dispose() => Engine.Dispose();
}
