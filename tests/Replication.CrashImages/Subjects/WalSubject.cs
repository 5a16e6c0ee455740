using System.Globalization;
using System.Text;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Records;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>
/// A write-ahead log of two groups: hard state (h), small entry (e), two entries of which one large (E), truncation
/// and a new entry (t), compaction (c), installation of a snapshot (i), copies of what the oldest segment has of each
/// group (m), the segments that copies replace let go (r), flush (F), hint (H).
/// </summary>
internal sealed class WalSubject(
    string name, IRecordLogFactory factory, Func<IFileSystem, IFileSystem>? wrap = null) : ISubject
{
    private readonly RecordLogOptions _options = new()
    {
        Directory = "wal",
        PageSizeBits = 11,
        MemorySizeBits = 13,
        SegmentSizeBits = 11,
        SectorBytes = 512,
    };

    public string Name => name;

    public string Operations => "heEtcimrFH";

    // Nothing; two groups with entries; a log that was compacted over segments.
    public IReadOnlyList<string> Starts =>
        ["", "heeFEFH", "hEEFEEFcFEEFcFeF", "hEEFEiFeEEFcF", "hEEFeFEFmF", "hEEFeFEFmFmF"];

    public string Sequel => "heFH";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenWal(wrap?.Invoke(disk) ?? disk, factory, _options);

    private sealed class OpenWal : IOpenSubject
    {
        private static readonly GroupId First = new(1);
        private static readonly GroupId Second = new(2);

        private readonly WriteAheadLog _log;
        private readonly RecordGeometry _geometry;
        private readonly List<(LogId Id, int Bytes, long Address)> _entries = [];
        private readonly List<(LogEntry Entry, long Address)> _second = [];
        private readonly List<string> _states = [];
        private readonly List<WalBatch> _unflushed = [];
        private HardState _hardState;
        private LogId _base;
        private char _membership = '-';
        private int _acknowledged;

        public OpenWal(IFileSystem files, IRecordLogFactory factory, RecordLogOptions options)
        {
            _log = WriteAheadLog.Open(factory, files, options);
            _geometry = new RecordGeometry(options);
            if (_log.Recovered.TryGetValue(First, out RecoveredGroup? group))
            {
                _hardState = group.HardState;
                _base = group.Base;
                _membership = group.BaseMembership.IsEmpty ? '-' : (char)group.BaseMembership.Span[^1];
                _entries.AddRange(group.Entries.Select(
                    entry => (entry.Id, entry.PayloadBytes, entry.Location.Address)));
            }

            if (_log.Recovered.TryGetValue(Second, out RecoveredGroup? second))
            {
                _second.AddRange(second.Entries.Select(
                    entry => (_log.Read(entry.Location), entry.Location.Address)));
            }

            _states.Add(State());
            Content = [State()];
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        private LogIndex LastIndex => _entries.Count > 0 ? _entries[^1].Id.Index : _base.Index;

        public void Do(char operation)
        {
            var batch = new WalBatch();
            switch (operation)
            {
                case 'h':
                    _hardState = new HardState(_hardState.CurrentTerm.Next(), new NodeId(1 + (_states.Count % 3)));
                    batch.SetHardState(First, _hardState);
                    _states.Add(State());
                    break;
                case 'e':
                    AppendEntry(batch, 40 + (_states.Count % 7));
                    break;
                case 'E':
                    AppendEntry(batch, 30);
                    AppendEntry(batch, 900);
                    AppendToSecond(batch);
                    break;
                case 't' when _entries.Count > 0:
                    batch.Truncate(First, LastIndex);
                    _entries.RemoveAt(_entries.Count - 1);
                    _states.Add(State());
                    AppendEntry(batch, 55);
                    break;
                case 'c' when _entries.Count > 1 && _entries[^1].Address >= 0:
                    _base = _entries[^2].Id;
                    batch.Compact(First, _base, NextMembership(), _entries[^1].Address);
                    _entries.RemoveRange(0, _entries.Count - 1);
                    _states.Add(State());
                    break;
                case 'i':
                    _base = new LogId(_hardState.CurrentTerm, LastIndex + 3);
                    batch.Install(First, _base, NextMembership());
                    _entries.Clear();
                    _states.Add(State());
                    break;
                case 'm':
                    Copy(batch, First, _entries.Select(entry => (EntryOf(entry.Id, entry.Bytes), entry.Address)));
                    Copy(batch, Second, _second);
                    break;
                case 'r':
                    Release(batch, First, _entries.Select(entry => entry.Address));
                    Release(batch, Second, _second.Select(entry => entry.Address));
                    break;
                case 'F':
                    Flush();
                    return;
                case 'H':
                    _log.WriteHint();
                    ThrowIfFaulted();
                    return;
                default:
                    return;
            }

            _unflushed.Add(batch);
            _log.Append(batch);
            ThrowIfFaulted();
        }

        public void Dispose() => _log.Dispose();

        private void Flush()
        {
            _log.Flush();
            ThrowIfFaulted();
            foreach (WalBatch batch in _unflushed)
            {
                for (int i = 0; i < batch.Operations.Count; i++)
                {
                    if (batch.Operations[i].Kind is WalOperationKind.Entry or WalOperationKind.Copy)
                    {
                        Written(batch.Operations[i], batch.Locations[i].Address);
                    }
                }
            }

            _unflushed.Clear();
            _acknowledged = _states.Count - 1;
        }

        private void Written(in WalOperation operation, long address)
        {
            LogId id = operation.Entry.Id;
            int at = operation.Group == First ? _entries.FindIndex(entry => entry.Id == id) : (int)id.Index.Value - 1;
            if (operation.Group == Second)
            {
                _second[at] = (_second[at].Entry, address);
            }
            else if (at >= 0)
            {
                _entries[at] = _entries[at] with { Address = address };
            }
        }

        // Where records lie that are not flushed is not known; they are behind those that are.
        private void Copy(WalBatch batch, GroupId group, IEnumerable<(LogEntry Entry, long Address)> entries)
        {
            (LogEntry Entry, long Address)[] durable = [.. entries.Where(entry => entry.Address >= 0)];
            foreach ((LogEntry entry, long address) in durable)
            {
                if (_geometry.SegmentOf(address) == _geometry.SegmentOf(durable.Min(other => other.Address)))
                {
                    batch.Copy(group, entry, address);
                }
            }
        }

        private static void Release(WalBatch batch, GroupId group, IEnumerable<long> addresses)
        {
            long[] durable = [.. addresses.Where(address => address >= 0)];
            if (durable.Length > 0)
            {
                batch.Release(group, durable.Min());
            }
        }

        private void AppendEntry(WalBatch batch, int bytes)
        {
            var id = new LogId(_hardState.CurrentTerm, new LogIndex(LastIndex.Value + 1));
            batch.Append(First, EntryOf(id, bytes));
            _entries.Add((id, bytes, -1));
            _states.Add(State());
        }

        // Long enough for the record to span sectors.
        private byte[] NextMembership()
        {
            _membership = (char)('a' + (_states.Count % 26));
            return Encoding.ASCII.GetBytes(new string(_membership, 600));
        }

        private void AppendToSecond(WalBatch batch)
        {
            LogEntry entry = EntryOf(new LogId(new Term(1), new LogIndex(_second.Count + 1)), 20);
            _second.Add((entry, -1));
            batch.Append(Second, entry);
            _states.Add(State());
        }

        private static LogEntry EntryOf(LogId id, int bytes)
        {
            byte[] payload = new byte[bytes];
            payload.AsSpan().Fill((byte)(id.Index.Value + 1));
            return new LogEntry(id, EntryKind.Command, new HybridTimestamp(id.Index.Value), payload);
        }

        private string State()
        {
            var text = new StringBuilder();
            text.Append(CultureInfo.InvariantCulture, $"{_hardState.CurrentTerm}/{_hardState.VotedFor} ");
            text.Append(CultureInfo.InvariantCulture, $"base {_base.Term}.{_base.Index}{_membership} ");
            text.Append(CultureInfo.InvariantCulture, $"second {_second.Count}:");
            foreach ((LogId id, int bytes, _) in _entries)
            {
                text.Append(CultureInfo.InvariantCulture, $" {id.Term}.{id.Index}({bytes})");
            }

            return text.ToString();
        }

        private void ThrowIfFaulted()
        {
            if (_log.Fault is { } fault)
            {
                throw fault;
            }
        }
    }
}
