using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.CrashImages.Subjects;

/// <summary>A write-ahead log and an engine that share payload files. Each entry appends one large record: append (P),
/// replace the last entry (t), flush (F), checkpoint all flushed entries but the last (C), the same with a trim (T),
/// compact the log to the checkpoint (c), and copy the entries so that their files can go (m).</summary>
internal sealed class PayloadSubject(Func<IFileSystem, IFileSystem>? wrap = null) : ISubject
{
    public string Name => "payloads";

    public string Operations => "PtFCTcm";

    public IReadOnlyList<string> Starts => ["", "PPF", "PPFPFC"];

    public string Sequel => "PPFC";

    public IOpenSubject Open(SimulatedDisk disk) => new OpenLog(wrap?.Invoke(disk) ?? disk);

    private sealed class OpenLog : IOpenSubject
    {
        private static readonly GroupId Group = new(1);
        private static readonly Range Record = 3..^2;

        private readonly WriteAheadLog _log;
        private readonly LsmEngine _engine;
        private readonly List<(LogId Id, RecordLocation Location)> _entries = [];
        private readonly List<WalBatch> _unflushed = [];
        private readonly List<string> _states = [];
        private LogId _base;
        private Term _term;
        private int _acknowledged;

        public OpenLog(IFileSystem files)
        {
            RecordLogOptions options = new()
            {
                Directory = DirectoryLayout.Log,
                PageSizeBits = 11,
                MemorySizeBits = 13,
                SegmentSizeBits = 13,
                SectorBytes = 512,
            };
            _log = WriteAheadLog.Open(new SegmentRecordLogFactory(), files, options);
            _engine = (LsmEngine)new LsmEngineFactory(TableSizes.Tiny with { TableBytes = 1 << 16, InlineBytes = 0 })
                .Open(files, new SegmentRecordLogFactory(), DirectoryLayout.StateOf(Group), new());
            _engine.Payloads = new(_engine.Store.Folder, (_, _) => [Record]);
            RecoveredGroup found = _log.Recovered.GetValueOrDefault(Group) ?? new();
            found.CheckFits("payloads", _engine.CheckpointId);
            (_base, _term) = (found.Base, found.LastId.Term.Next());
            _entries.AddRange(found.Entries.Select(entry => (entry.Id, entry.Location)));
            Verify();
            _states.Add($"{Last}");
            Content = [_states[0]];
        }

        public IReadOnlyList<string> Content { get; }

        public Expectation Expectation => new StateExpectation([.. _states], _acknowledged);

        private LogId Last => _entries.Count > 0 ? _entries[^1].Id : _base;

        public void Do(char operation)
        {
            WalBatch batch = new();
            switch (operation)
            {
                case 'P':
                    Append(batch);
                    break;
                case 't' when Last.Index > _engine.AppliedIndex:
                    batch.Truncate(Group, Last.Index);
                    _entries.RemoveAt(_entries.Count - 1);
                    _states.Add($"{Last}");
                    _term = _term.Next();
                    Append(batch);
                    break;
                case 'F':
                    Flush();
                    return;
                case 'C' or 'T':
                    Checkpoint(trims: operation == 'T');
                    return;
                case 'c' when _engine.CheckpointId.Index > _base.Index:
                    _base = _engine.CheckpointId;
                    _entries.RemoveAll(entry => entry.Id.Index <= _base.Index);
                    batch.Compact(Group, _base, default, _entries is [var next, ..] ? next.Location.Address : 0);
                    Submit(batch);
                    Flush();
                    return;
                case 'm':
                    CopyEntries();
                    return;
                default:
                    return;
            }

            Submit(batch);
        }

        public void Dispose()
        {
            _engine.Dispose();
            _log.Dispose();
        }

        private static LogEntry EntryOf(LogId id)
        {
            byte[] payload = new byte[1500 + id.Index.Value];
            new Random((int)((id.Term.Value << 16) + id.Index.Value)).NextBytes(payload);
            return new(id, EntryKind.Command, new HybridTimestamp(id.Index.Value), payload);
        }

        private static void Require(bool condition, string what)
        {
            if (!condition)
            {
                throw new StorageCorruptedException("payloads", 0, what);
            }
        }

        // A record keeps its entry's term in its numbers.
        private void Verify()
        {
            foreach ((LogId id, RecordLocation location) in _entries)
            {
                Require(_log.Read(location).Payload.Span.SequenceEqual(EntryOf(id).Payload.Span), "an entry differs");
            }

            Require(_engine.Store.Folder.Damage is null, "a table is missing");
            StreamBounds bounds = _engine.BoundsOf(KeySpace.User);
            for (long position = bounds.First; position < bounds.Next; position++)
            {
                Row row = _engine.Find(KeySpace.User, StreamBounds.KeyOf(position))!.Value;
                LogEntry entry = EntryOf(new(new(row.Revisions.Create), new(position)));
                Require(_engine.BorrowValue(row).Span.SequenceEqual(entry.Payload.Span[Record]), "a record differs");
            }
        }

        private void Append(WalBatch batch)
        {
            _entries.Add((new LogId(_term, Last.Index.Next()), default));
            batch.Append(Group, EntryOf(Last), _engine.Payloads);
            _states.Add($"{Last}");
        }

        private void Submit(WalBatch batch)
        {
            _unflushed.Add(batch);
            _log.Append(batch);
        }

        private void Flush()
        {
            _log.Flush();
            if (_log.Fault is { } fault)
            {
                throw fault;
            }

            foreach ((WalOperation operation, RecordLocation location) in
                _unflushed.SelectMany(batch => batch.Operations.Zip(batch.Locations)))
            {
                if (operation.Kind is WalOperationKind.Entry or WalOperationKind.Copy
                    && _entries.FindIndex(entry => entry.Id == operation.Entry.Id) is >= 0 and int at)
                {
                    _entries[at] = (operation.Entry.Id, location);
                }
            }

            _unflushed.Clear();
            _acknowledged = _states.Count - 1;
        }

        // The file that it adopts also holds the last entry, which may still be replaced.
        private void Checkpoint(bool trims)
        {
            LogId[] due = [.. _entries.Where(entry => entry.Location.Length > 0).SkipLast(1).Select(entry => entry.Id)
                .Where(id => id.Index > _engine.AppliedIndex)];
            if (due.Length == 0)
            {
                return;
            }

            foreach (LogEntry entry in due.Select(EntryOf))
            {
                _engine.Payloads!.BeginEntry(entry);
                _engine.Apply(new(entry.Id, entry.Timestamp), []);
                _engine.Append(
                    KeySpace.User, entry.Id.Index.Value, entry.Payload.Span[Record], new(entry.Id.Term.Value, 0, 0, 0));
                _engine.Payloads.EndEntry();
            }

            _engine.Trim(KeySpace.User, trims ? due[^1].Index.Value : 0);
            _engine.Publish();
            var work = _engine.CaptureCheckpoint(due[^1], default);
            work.Run();
            work.Completed();
            _engine.Store.Folder.DeleteUnused();
        }

        private void CopyEntries()
        {
            Flush();
            (WalBatch copies, WalBatch release, long below) = (new(), new(), _log.DurableAddress);
            _entries.ForEach(entry => copies.Copy(Group, _log.Read(entry.Location), entry.Location.Address));
            Submit(copies);
            Flush();
            release.Release(Group, below);
            Submit(release);
            Flush();
        }
    }
}
