using System.Globalization;
using System.Text;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Records;
using Replication.Storage.Tables;
using Replication.Testing.Disks;

namespace Replication.CrashImages.Subjects;

/// <summary>The key-value engine's checkpoints and value log: put small (p) and large (P), checkpoint (C),
/// install a state from another node (I), delete the newest key (D).</summary>
internal sealed class EngineSubject : ISubject
{
    private readonly LsmEngineFactory _factory = new(TableSizes.Tiny);

    public string Name => "engine";

    public string Operations => "pPCID";

    // Nothing; a checkpoint; enough overwritten values for the value log to be compacted and truncated.
    public IReadOnlyList<string> Starts => ["", "pPC", "PPPCPPPCPPPCPPPCpC"];

    public string Sequel => "pC";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenEngine(_factory, disk);

    private sealed class OpenEngine : IOpenSubject
    {
        private const int Keys = 3;

        private readonly IKeyValueEngine _engine;
        private readonly List<string> _states = [];
        private int _acknowledged;
        private long _applied;

        public OpenEngine(LsmEngineFactory factory, SimulatedDisk disk)
        {
            _engine = factory.Open(disk, new SegmentRecordLogFactory(), "groups/1/engine", new KeyValueEngineOptions
            {
                VersionWindow = TimeSpan.Zero,
                CompactionDeadRatio = 0.3,
            });
            _applied = _engine.CheckpointId.Index.Value;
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
                case 'C':
                    Checkpoint();
                    break;
                case 'I':
                    Install();
                    break;
                case 'D':
                    var delete = new KeyValueMutation(KeyOf(_applied++), default, IsDelete: true);
                    _engine.Apply(new ApplyContext(Applied, Now), [delete]);
                    break;
                default:
                    _applied++;
                    byte[] value = new byte[operation == 'P' ? 700 : 30];
                    value.AsSpan().Fill((byte)_applied);
                    var mutation = new KeyValueMutation(KeyOf(_applied), value, IsDelete: false);
                    _engine.Apply(new ApplyContext(Applied, Now), [mutation]);
                    break;
            }
        }

        public void Dispose() => _engine.Dispose();

        private static byte[] KeyOf(long index) => Encoding.ASCII.GetBytes($"key{index % Keys}");

        // One key, whose entry nobody applied here, instead of all that there were.
        private void Install()
        {
            _applied++;
            byte[] value = new byte[700];
            value.AsSpan().Fill((byte)_applied);
            _states.Add($"{_applied}: key{_applied % Keys}={(byte)_applied}x{value.Length}");
            IKeyValueInstallation installation = _engine.CaptureInstall();
            installation.Run(
                Applied, Now, new byte[5], [new KeyValueRecord(KeyOf(_applied), value, Applied.Index, Now)]);
            installation.Completed();
            _acknowledged = _states.Count - 1;
        }

        private void Checkpoint()
        {
            _engine.Publish();
            _states.Add(State());
            IBackgroundWork work = _engine.CaptureCheckpoint(Applied, new byte[5]);
            work.Run();
            work.Completed();
            _acknowledged = _states.Count - 1;
        }

        private string State()
        {
            var text = new StringBuilder();
            text.Append(CultureInfo.InvariantCulture, $"{_applied}:");
            using IKeyValueSnapshot snapshot = _engine.CaptureSnapshot();
            foreach (KeyValueRecord record in snapshot.Scan(default, default))
            {
                text.Append(CultureInfo.InvariantCulture, $" {Encoding.ASCII.GetString(record.Key.Span)}=");
                text.Append(CultureInfo.InvariantCulture, $"{record.Value.Span[^1]}x{record.Value.Length}");
            }

            return text.ToString();
        }
    }
}
