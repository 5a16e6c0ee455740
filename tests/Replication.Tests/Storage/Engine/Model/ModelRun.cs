using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;

namespace Replication.Tests.Storage.Engine.Model;

/// <summary>A seeded program of everything that an engine's owner, readers and background work do, on a failing disk.
/// Other actions run inside the table writes of background work, as they would on other threads.</summary>
internal sealed class ModelRun : IDisposable
{
    private const long RoomyBytes = 1L << 40;

    private static readonly DiskFault[] Faults =
        [DiskFault.SyncErrorKeepsPages, DiskFault.SyncErrorReverts, DiskFault.WriteError, DiskFault.PowerLoss];

    private readonly Random _random;
    private readonly RandomEntries _entries;
    private readonly SimulatedDisk _disk;
    private readonly InterceptingFileSystem _files;
    private readonly HashSet<string> _reached;
    private readonly List<(EngineSnapshot Snapshot, ModelState Model)> _readers = [];
    private ModelledEngine _pair;
    private ModelState _published = ModelState.Empty;
    private ModelState _durable = ModelState.Empty;
    private Work? _work;
    private bool _isCompacting;
    private bool _isApplying;
    private bool _mayFail;
    private int _changesUntilFault;
    private long _reads;

    public ModelRun(int seed, HashSet<string> reached, bool flushesHistory = false)
    {
        (_random, _disk, _reached) = (new Random(seed), new SimulatedDisk((ulong)seed), reached);
        _entries = new RandomEntries(_random, keys: 30 << (seed % 5)) { HasHistory = flushesHistory };
        _files = new InterceptingFileSystem(_disk, BeforeChange) { Reading = () => _reads++ };
        _pair = Open();
    }

    private enum Stage
    {
        Captured,
        Running,
        Durable,
    }

    private LsmEngine Engine => _pair.Engine;

    public void Run(int actions)
    {
        for (int i = 0; i < actions; i++)
        {
            try
            {
                Act();
                Disturb();
            }
            catch (StorageFailedException) when (_mayFail)
            {
                string work = _isApplying ? "spill" : _work?.Stage == Stage.Running ? _work.Name : "compaction";
                _reached.Add($"failed {work}");
                Restart();
            }
        }

        Heal();
        Settle();
    }

    public void Dispose() => _pair.Dispose();

    private static byte[] AttachmentOf(ModelState state) =>
        [.. Enumerable.Range(0, (int)(state.Index % 5 * 70)).Select(at => (byte)(at + state.Index))];

    private ModelledEngine Open() => new(
        _files,
        _random.Next(2) == 0 ? TableSizes.Tiny with { TableBytes = 256 << _random.Next(3) } : new TableSizes
        {
            BlockBytes = 32 << _random.Next(6),
            TableBytes = 512 << _random.Next(6),
            InlineBytes = _random.Next(3) * 300,
            LargeValueBytes = 32 << _random.Next(6),
            BaseLevelTables = _random.Next(1, 4),
            LevelRatio = _random.Next(2, 9),
            TopRuns = _random.Next(2, 6),
            Compresses = _random.Next(2) == 0,
        },
        new BlockCache(1L << _random.Next(10, 19), _random.Next(1, 20)),
        budget: _random.Next(2) == 0 ? new(spillBytes: 64 << _random.Next(6)) : null);

    private void Act()
    {
        bool isInstalling = _work?.Name == "install";
        switch (_random.Next(100))
        {
            case < 30 when !isInstalling:
                Apply();
                break;
            case < 35 when !isInstalling:
                Engine.Publish();
                _published = _pair.Model;
                break;
            case < 40:
                Engine.Refresh();
                break;
            case < 55:
                AdvanceWork();
                break;
            case < 80 when !_isCompacting:
                _isCompacting = true;
                Engine.Compactor.Step();
                _isCompacting = false;
                _reached.UnionWith(Engine.Store.Current.Trees.SelectMany(t => t.Runs).Select(r => $"level {r.Level}"));
                break;
            case >= 98:
                _readers.Add(_random.Next(2) == 0
                    ? (Engine.CaptureApplied(), _pair.Model)
                    : ((EngineSnapshot)Engine.CaptureSnapshot(), _published));
                CloseReaders(keep: 3);
                break;
            case >= 93 when _readers.Count > 0:
                (EngineSnapshot old, ModelState model) = _readers[_random.Next(_readers.Count)];
                Read(old, model);
                break;
            default:
                ReadApplied();
                break;
        }
    }

    private void Apply()
    {
        (long spills, _isApplying) = (Engine.Limiter.Spills, true);
        _entries.Apply(_pair);
        _isApplying = false;
        if (Engine.Limiter.Spills > spills)
        {
            _reached.Add(_work is null ? "spill" : $"spill over {_work.Stage} {_work.Name}");
        }
    }

    private void Disturb()
    {
        switch (_random.Next(400))
        {
            case 0:
                Restart();
                break;
            case 1 or 2 or 3:
                (_mayFail, _changesUntilFault) = (true, _random.Next(1, 40));
                break;
            case 4:
                _mayFail = true;
                _disk.CapacityBytes += _random.Next(8_000) - _disk.GetFreeBytes();
                break;
            case 5 or 6:
                Heal();
                Settle();
                break;
            default:
                break;
        }
    }

    private void BeforeChange(string change)
    {
        if (--_changesUntilFault == 0)
        {
            DiskFault fault = Faults[_random.Next(Faults.Length)];
            _disk.Faults.Arm(fault != DiskFault.PowerLoss ? fault : throw new StorageFailedException("Killed."));
        }

        if (_isApplying)
        {
            // The owner is spilling within an entry, of which readers must see nothing.
            if (_random.Next(20) == 0)
            {
                using var snapshot = (EngineSnapshot)Engine.CaptureSnapshot();
                Read(snapshot, _published);
            }

            return;
        }

        // A commit holds a lock while it writes the manifest, so nothing else can commit then.
        bool isInWork = _isCompacting || _work?.Stage == Stage.Running;
        while (isInWork && change.EndsWith(TableFolder.Extension, StringComparison.Ordinal) && _random.Next(10) == 0)
        {
            Act();
        }
    }

    private void AdvanceWork()
    {
        switch (_work?.Stage)
        {
            case null when _entries.HasHistory && !Engine.HasSpilled && _random.Next(3) > 0:
                _work = new("history", _durable, Engine.CaptureHistoryFlush());
                break;
            case null:
                ModelState state = _pair.Model;
                _work = _random.Next(12) == 0
                    ? CaptureInstall()
                    : new("flush", state, Engine.CaptureCheckpoint(state.Id, AttachmentOf(state)));
                break;
            case Stage.Captured:
                _reached.Add(_isCompacting ? $"{_work.Name} during compaction" : _work.Name);
                _work.Stage = Stage.Running;
                _work.Steps.Run();
                (_work.Stage, _durable) = (Stage.Durable, _work.State);
                break;
            case Stage.Durable:
                _work.Steps.Completed();
                _work = null;
                CheckCheckpoint();
                break;
            default:
                break;
        }
    }

    // Installs an earlier content under a later entry.
    private Work CaptureInstall()
    {
        ModelState state = (_readers.Count > 0 ? _readers[0].Model : _durable)
            .With(KeySpace.Local, ModelState.Empty[KeySpace.Local]) with
        { Index = _pair.Model.Index + 1 };
        var installation = (StateInstallation)Engine.CaptureInstall();
        installation.IsLog = true;
        IEnumerable<KeyValueRecord> records = state.Spaces.SelectMany((content, space) => content.Rows.Select(
            row => RecordOf((KeySpace)space, row.Key, row.Value)));
        return new("install", state, new StagedWork(
            "The installation",
            () => installation.Run(state.Id, ModelState.TimeOf(state.Index), AttachmentOf(state), records),
            () =>
            {
                installation.Completed();
                _pair.Model = _published = state;
            }));

        static KeyValueRecord RecordOf(KeySpace space, string key, ModelRow row) =>
            new(ModelState.BytesOf(key), row.Value, new LogIndex(row.Index), ModelState.TimeOf(row.Index))
            {
                Space = space,
                Revisions = row.Revisions,
            };
    }

    private void ReadApplied()
    {
        KeySpace space = _entries.Space();
        string key = _entries.Key(_pair.Model[space]);
        long reads = _reads;
        Lookup lookup = Engine.TryFind(space, ModelState.BytesOf(key), out _);
        Assert.Equal(reads, _reads);
        _reached.Add(lookup.ToString());

        Row? row = Engine.Find(space, ModelState.BytesOf(key));
        Assert.True(lookup == Lookup.WouldBlock || (reads == _reads && (lookup == Lookup.Found) == row.HasValue));
        _pair.Model.CheckRow(space, key, row, found => Engine.BorrowValue(found));
        using EngineSnapshot snapshot = Engine.CaptureApplied();
        Read(snapshot, _pair.Model);
    }

    private void Read(EngineSnapshot snapshot, ModelState model)
    {
        KeySpace space = _entries.Space();
        string key = _entries.Key(model[space]);
        long reads = _reads;
        Lookup lookup = snapshot.TryFind(space, ModelState.BytesOf(key), out Row quick);
        Assert.Equal(reads, _reads);
        Row? row = lookup == Lookup.WouldBlock ? snapshot.Find(space, ModelState.BytesOf(key))
            : lookup == Lookup.Found ? quick : null;
        model.CheckRow(space, key, row, found => snapshot.RecordOf(found).Value);
        model.CheckCursor(snapshot, space, _random, () => _entries.Key(model[space]));
    }

    private void CloseReaders(int keep)
    {
        for (; _readers.Count > keep; _readers.RemoveAt(0))
        {
            using EngineSnapshot snapshot = _readers[0].Snapshot;
            _readers[0].Model.CheckAll(snapshot);
        }
    }

    private void CheckCheckpoint()
    {
        Assert.Equal(_durable.Id, Engine.CheckpointId);
        Assert.True(Engine.CheckpointAttachment.Span.SequenceEqual(AttachmentOf(_durable)));
        Manifest manifest = Engine.Store.Current;
        for (int tree = 0; tree < Manifest.UncountedTree; tree++)
        {
            KeySpace space = manifest.IsSwapped ? KeySpace.Staging - (byte)tree : (KeySpace)tree;
            KeyValuePair<string, ModelRow>[] rows = [.. _durable[space].Rows.Where(row => row.Key[0] != 1)];
            Assert.Equal(
                new RowCounts(rows.Length, rows.Sum(row => row.Key.Length), rows.Sum(row => row.Value.Value.Length), 0),
                manifest.Trees[tree].Counts with { RecordBytes = 0 });
        }
    }

    private void Heal()
    {
        _reached.UnionWith(Enum.GetValues<DiskFault>().Where(f => _disk.Faults.HitsOf(f) > 0).Select(f => $"{f}"));
        _disk.Faults.Clear();
        (_disk.CapacityBytes, _changesUntilFault, _mayFail) = (RoomyBytes, 0, false);
    }

    private void Settle()
    {
        while (_work is not null || Engine.HasSpilled || Engine.HasFlushedHistory)
        {
            AdvanceWork();
        }

        CloseReaders(keep: 0);
        _pair.Compact();
        _published = _pair.Model;
        _pair.CheckAll();
        _pair.CheckFiles();
        Assert.False(Engine.Store.HasOldPins);
    }

    private void Restart()
    {
        ModelState? unconfirmed = _work?.Stage == Stage.Running ? _work.State : null;
        (_work, _isCompacting, _isApplying) = (null, false, false);
        Heal();

        // Even after a failed commit, no file that either manifest lists may count as unused.
        CloseReaders(keep: 0);
        Engine.Store.Folder.DeleteUnused();
        _pair.Dispose();
        _disk.EndProcess();
        if (_random.Next(3) > 0)
        {
            _disk.LosePower(new PowerLoss((SectorLoss)_random.Next(6), (NameLoss)_random.Next(3)));
        }

        _pair = Open();
        _pair.Model = _published = _durable = unconfirmed?.Id == Engine.CheckpointId ? unconfirmed : _durable;
        CheckCheckpoint();
        _pair.CheckAll();
        _pair.CheckFiles();
    }

    private sealed record Work(string Name, ModelState State, IBackgroundWork Steps)
    {
        public Stage Stage { get; set; }
    }
}
