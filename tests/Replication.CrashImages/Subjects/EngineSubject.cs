using System.Text;
using Replication.Errors;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>The engine: put small (p) and large (P), delete the newest key (D), append to the stream (A), trim both
/// its ends (T), checkpoint (C), one compaction step (S), install a logical state (I). The next of the last three can
/// meet a full disk (N), or a failure of its first (X) or its manifest's (Y) flush. The engine then restarts.</summary>
/// <remarks>With spills, one entry can also rewrite every key and extend the stream (L), and meet those faults.
/// </remarks>
internal sealed class EngineSubject(Func<IFileSystem, IFileSystem>? wrap = null, bool spills = false) : ISubject
{
    public string Name => spills ? "spills" : "engine";

    public string Operations => spills ? "LDTCINXY" : "pPDATCSINXY";

    // Nothing; every kind of file; a compaction that is due, with tombstones and overwritten large values.
    // With spills: nothing; spilled tables over a checkpoint.
    public IReadOnlyList<string> Starts => spills ? ["", "pAACL"] : ["", "pPAAAC", "PPPCpPCSSPDCPAC"];

    public string Sequel => "pCS";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenEngine(disk, wrap?.Invoke(disk) ?? disk);

    private sealed class OpenEngine : IOpenSubject
    {
        private const int Keys = 3;
        private const int LargeBytes = 300;

        private readonly SimulatedDisk _disk;
        private readonly IFileSystem _files;
        private readonly List<string> _states = [];
        private LsmEngine _engine;
        private char? _fault;
        private int _acknowledged;
        private long _applied;

        public OpenEngine(SimulatedDisk disk, IFileSystem files)
        {
            (_disk, _files) = (disk, new WatchedFileSystem(files, Creating));
            _engine = Recover();
            Content = [State()];
            _states.Add(Content[0]);
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        private LogId Applied => _applied == 0 ? LogId.Zero : new(new Term(1), new LogIndex(_applied));

        private HybridTimestamp Now => HybridTimestamp.FromUnixMilliseconds(1000 + (_applied * 10));

        public void Do(char operation)
        {
            switch (operation)
            {
                case 'N' or 'X' or 'Y':
                    _fault = operation;
                    break;
                case 'C':
                    Attempt(Checkpoint);
                    break;
                case 'S':
                    Attempt(Compact);
                    break;
                case 'L':
                    Attempt(ApplyLarge);
                    break;
                case 'I':
                    Attempt(Install);
                    break;
                default:
                    Apply(operation);
                    break;
            }
        }

        public void Dispose() => _engine.Dispose();

        private static byte[] KeyOf(long index) => Encoding.ASCII.GetBytes($"key{index % Keys}");

        private LsmEngine Recover()
        {
            KeyValueEngineOptions options = new() { CompactionDeadRatio = 0.3, ValueCacheBytesMax = 1 };
            options.ApplyBudget = new(spillBytes: 2 * LargeBytes);
            var engine = (LsmEngine)new LsmEngineFactory(TableSizes.Tiny with { Compresses = false })
                .Open(_files, new SegmentRecordLogFactory(), "groups/1/engine", options);
            engine.IsCompactedByOwner = true;
            _applied = engine.CheckpointId.Index.Value;
            return engine.Store.Folder.Damage is { } damage ? throw damage : engine;
        }

        private byte[] Value(int bytes) => [.. Enumerable.Repeat((byte)_applied, bytes)];

        private void Apply(char operation)
        {
            using EngineSnapshot before = _engine.CaptureApplied();
            StreamBounds stream = before.BoundsOf(KeySpace.System);
            _applied++;
            _engine.Apply(new ApplyContext(Applied, Now), operation switch
            {
                'p' or 'P' => [new(KeyOf(_applied), Value(operation == 'P' ? LargeBytes : 30), IsDelete: false)],
                'D' => [new(KeyOf(_applied - 1), default, IsDelete: true)],
                _ => [],
            });
            if (operation == 'A')
            {
                _engine.Append(KeySpace.System, stream.Next, Value(LargeBytes), default);
            }
            else if (operation == 'T')
            {
                _engine.Trim(KeySpace.System, stream.First + 1, stream.Next - 1);
            }

            _engine.Publish();
        }

        // It spills once, and leaves its last key and record in memory.
        private void ApplyLarge()
        {
            _applied++;
            _engine.Apply(new ApplyContext(Applied, Now), []);
            for (int key = 0; key < Keys; key++)
            {
                _engine.Write(KeySpace.User, new(KeyOf(key), Value(key == 1 ? LargeBytes : 30), false), default);
                if (key != 1)
                {
                    _engine.Append(KeySpace.System, _engine.BoundsOf(KeySpace.System).Next, Value(200), default);
                }
            }

            Invariant.Check(_engine.HasSpilled, "a large entry spills");
            _engine.Publish();
        }

        private void Creating(string path)
        {
            if (_fault == 'N')
            {
                _disk.CapacityBytes -= Math.Max(0, _disk.GetFreeBytes() - 100);
            }
            else if (_fault == 'X' || (_fault == 'Y' && path.Contains(ManifestForm.FileName, StringComparison.Ordinal)))
            {
                _disk.Faults.Arm(DiskFault.SyncErrorKeepsPages);
            }
        }

        private void Attempt(Action work)
        {
            (long capacity, bool hasFailed) = (_disk.CapacityBytes, false);
            try
            {
                work();
            }
            catch (StorageFailedException) when (_fault is not null)
            {
                hasFailed = true;
            }

            (_disk.CapacityBytes, _fault) = (capacity, null);
            _disk.Faults.Clear();
            _engine.Store.Folder.DeleteUnused();
            if (hasFailed)
            {
                _engine.Dispose();
                _engine = Recover();
            }
        }

        private void Compact()
        {
            _engine.Compactor.Step();
            _engine.Refresh();
        }

        // A key and a record, whose entry nobody applied here, instead of all that there were.
        private void Install()
        {
            _applied++;
            KeyValueRecord row = new(KeyOf(_applied), Value(LargeBytes), Applied.Index, Now);
            KeyValueRecord[] records = [row, row with { Key = StreamBounds.KeyOf(1), Space = KeySpace.System }];
            _states.Add(Describe(records));
            IKeyValueInstallation installation = _engine.CaptureInstall();
            installation.Run(Applied, Now, default, records);
            installation.Completed();
            _acknowledged = _states.Count - 1;
        }

        private void Checkpoint()
        {
            _states.Add(State());
            IBackgroundWork work = _engine.CaptureCheckpoint(Applied, default);
            work.Run();
            work.Completed();
            _acknowledged = _states.Count - 1;
        }

        private string State()
        {
            using EngineSnapshot state = _engine.CaptureApplied();
            return Describe(state.Scan(default, default)
                .Concat(state.Rows(KeySpace.System, default, default).Select(state.RecordOf)));
        }

        private string Describe(IEnumerable<KeyValueRecord> records) => $"{_applied}: " + string.Join(
            ' ', records.Select(row => $"{Convert.ToHexString(row.Key.Span)}={row.Value.Span[^1]}x{row.Value.Length}"));
    }
}
