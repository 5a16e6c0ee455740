using Replication.Groups.Moving;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>A placed group: it arrives (P), gets an entry and a file (E), and is freed (F), which a start finishes.
/// Another group's entry (O) keeps the segments of the write-ahead log.</summary>
internal sealed class PlacedSubject : ISubject
{
    public string Name => "placed";

    public string Operations => "PEFO";

    public IReadOnlyList<string> Starts => ["", "PEEE", "PEEOE", "OPEEFPE"];

    public string Sequel => "PE";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenGroup(disk);

    private sealed class OpenGroup : IOpenSubject
    {
        private static readonly GroupId Id = new(1);
        private static readonly GroupId Other = new(2);
        private static readonly RecordLogOptions Options = new()
        {
            Directory = "wal",
            PageSizeBits = 11,
            MemorySizeBits = 13,
            SegmentSizeBits = 11,
            SectorBytes = 512,
        };

        private readonly SimulatedDisk _disk;
        private readonly List<string> _states = [];
        private WriteAheadLog _log;
        private GroupRecord? _record;
        private LogId _last;
        private LogIndex _otherLast;
        private int _acknowledged;

        public OpenGroup(SimulatedDisk disk)
        {
            _disk = disk;
            _record = GroupCatalog.Read(disk).SingleOrDefault();
            _log = Start();
            _last = _record is { IsFreed: false } ? LastOf(Id) : LogId.Zero;
            _otherLast = LastOf(Other).Index;
            bool hasOldFiles = _last == LogId.Zero && disk.List(DirectoryLayout.Groups).Count > 0;
            Content = [hasOldFiles ? "files of a freed replica" : Text()];
            _states.Add(Text());
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        public void Do(char operation)
        {
            switch (operation)
            {
                case 'P':
                    Save(PlacedRecords.Place(_record, new GroupRecord(Id, "placed", GroupKind.KeyValueStore))!);
                    break;
                case 'E' when _record is { IsFreed: false }:
                    _last = new LogId(new Term(_record.Freed.Count + 1), _last.Index.Next());
                    Append(Id, _last);
                    FilePath.CreateDurableDirectory(_disk, DirectoryLayout.StateOf(Id));
                    AtomicFile.Write(_disk, FilePath.Combine(DirectoryLayout.StateOf(Id), "state"), 1, "value"u8);
                    break;
                case 'F' when _record is { IsFreed: false }:
                    RaftStatus raft = new() { CurrentTerm = new Term(_record.Freed.Count + 1), LastLogId = _last };
                    _last = LogId.Zero;
                    Save(PlacedRecords.Free(_record, raft, generation: 0, raft.LastLogId));
                    _log.Dispose();
                    _log = Start();
                    break;
                case 'O':
                    _otherLast = _otherLast.Next();
                    Append(Other, new LogId(new Term(1), _otherLast));
                    break;
                default:
                    break;
            }

            _acknowledged = _states.Count - 1;
        }

        public void Dispose() => _log.Dispose();

        private WriteAheadLog Start()
        {
            WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), _disk, Options);
            FreeCommand.FinishInterrupted(log, _disk, _record is null ? [] : [_record]);
            return log;
        }

        private LogId LastOf(GroupId group) => _log.Recovered.GetValueOrDefault(group)?.LastId ?? LogId.Zero;

        private void Save(GroupRecord record)
        {
            _record = record;
            _states.Add(Text());
            GroupCatalog.Write(_disk, record);
        }

        private void Append(GroupId group, LogId id)
        {
            _states.Add(Text());
            WalBatch batch = new();
            batch.Append(group, new LogEntry(id, EntryKind.Command, default, new byte[900]));
            _log.Append(batch);
            _log.Flush();
            if (_log.Fault is { } fault)
            {
                throw fault;
            }
        }

        private string Text() => $"freed {_record?.IsFreed}, kept {_record?.Freed}, log {_last}, other {_otherLast}";
    }
}
