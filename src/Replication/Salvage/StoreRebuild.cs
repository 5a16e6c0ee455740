using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;

namespace Replication.Salvage;

/// <summary>Rebuilds a store, and follows which keys its lost data can affect.</summary>
internal sealed class StoreRebuild(LsmEngine engine, GroupRecord record, GroupReport report)
    : GroupRebuild(engine, record, report)
{
    // Long enough for an operator to decide about the keys, whose real time to live is unknown.
    private const long ReplacementTtlMilliseconds = 3_600_000;

    // A key keeps this in place of a lost value until the end, so that later writes take their original revisions.
    private readonly byte[] _placeholder = Guid.NewGuid().ToByteArray();
    private readonly List<ReadOnlyMemory<byte>> _lostValues = [];
    private readonly List<KeyRange> _lostRows = [];
    private readonly HashSet<string> _dependent = [];
    private bool _hasDiverged;
    private bool _hasLostEntries;
    private bool? _needsEtcd;

    protected override void Import(DamagedTables tables)
    {
        StoreHead? head = tables.Manifest.Metadata.IsEmpty ? null : StoreHead.Decode(tables.Manifest.Metadata);
        if (head is not null)
        {
            head.Start = new(head.Revision, tables.Manifest.Timestamp, head.EndOffset);
            (head.OldestRevision, head.Holds) = (head.Revision, []);
            (head.TentativeOutcomes, head.TentativeFloor) = (0, tables.Manifest.Id.Index.Value);
        }

        List<KeyRange> lostMetadata = [];
        IEnumerable<KeyValueRecord> metadata = tables.ReadMetadata(lostMetadata).Where(row =>
            row.Space != KeySpace.System
            || ((SystemTable)row.Key.Span[0] is not (SystemTable.LeasedKeys or SystemTable.TentativeOutcomes)
                && !IndexRows.IsOne(row.Key.Span)));
        Install(tables.Manifest, head, ReadKeys(tables).Concat(metadata));
        Losses.AddRange(_lostRows.Select(keys => new Loss(LossKind.Rows) { Keys = keys }));
        if (lostMetadata.Count > 0)
        {
            _hasDiverged = true;
            Lose(LossKind.Metadata);
        }

        if (head is not null)
        {
            head = head with { };
            MatchLeases(head, tables.Manifest.Id.Index);
            MatchIndexes(head);
        }
    }

    protected override ICheckpointedStateMachine OpenMachine(bool isRestoredCopy) =>
        new KvStateMachine(Engine, Engine.Store.Folder.Files, Record.Partition)
        {
            IdBase = Record.IdBase,
            FirstEpoch = Math.Max(1, Record.Epoch),
            IsRestoredCopy = isRestoredCopy,
        };

    protected override bool IsClientWrite(ReadOnlyMemory<byte> command) => StoreCommand.NeedsPrimary(command);

    protected override void LoseEntries()
    {
        if (!_hasLostEntries)
        {
            _hasLostEntries = true;
            Lose(LossKind.Writes);
        }
    }

    protected override IEnumerable<byte[]> Prerequisites(IEnumerable<ReadOnlyMemory<byte>> commands)
    {
        _needsEtcd ??= commands.Any(command =>
            StoreCommand.TryRead(command, out StoreCommand header) && header.Kind == StoreCommandKind.EtcdTransaction);
        if (Engine.Metadata is not StoreHead head || (_needsEtcd.Value && !head.Has(Feature.EtcdMode)))
        {
            StoreLimits limits = new(StoreLimits.MaxEntryBytes, 0, StoreLimits.MaxEntryBytes, long.MaxValue);
            long[] numbers = [Random.Shared.NextInt64(), 1, StoreHead.MaxChunkBytes, .. limits.ToNumbers()];
            yield return StoreCommand.Of(StoreCommandKind.Upgrade, numbers).ToPayload();
        }

        if (_needsEtcd.Value)
        {
            yield return StoreCommand.Of(StoreCommandKind.EnableEtcd).ToPayload();
        }
    }

    protected override byte[]? Adapt(ReadOnlyMemory<byte> command)
    {
        Follow(command);

        // After one missing revision, the store would refuse every later write of a session.
        return (_hasLostEntries || _hasDiverged) && StoreCommand.TryRead(command, out StoreCommand header)
            && header.After.Revision != 0
                ? (header with { After = new() { Timestamp = header.After.Timestamp } })
                    .ToPayload()[CommandEnvelope.Plain.Length..]
                : null;
    }

    protected override GroupHead? Finish(in ApplyContext context)
    {
        StoreHead? head = Engine.CheckpointMetadata.IsEmpty ? null : StoreHead.Decode(Engine.CheckpointMetadata);
        LeaseTable? leases = head is null ? null : new(Engine, head, timers: null);
        foreach (ReadOnlyMemory<byte> key in _lostValues)
        {
            if (Engine.Find(KeySpace.User, key.Span) is { } row
                && Engine.BorrowValue(row).Span.StartsWith(_placeholder))
            {
                leases?.Move(new PendingChange(key, row) { IsDelete = true }, context.Id.Index);
                Engine.Write(KeySpace.User, new(key, default, IsDelete: true), default);
                Losses.Add(new(LossKind.Missing) { Keys = KeyRange.Key(key) });
            }
        }

        if (head is null)
        {
            return null;
        }

        HistoryWriter history = new(Engine, head, leases!);
        if (Losses.Count > 0)
        {
            Unlink(head, row => TableOf(row) is <= SystemTable.TentativeOutcomes or SystemTable.LeaseOwners
                || IndexRows.IsOne(row.Key.Span));
            IndexSet.DropStaged(head);

            // The state includes no old position, so watchers must list again and session tokens must fail.
            head.Epochs = Array.ConvertAll(head.Epochs, epoch => epoch with { AfterRevision = 0 });
            head.BeginEpoch(Random.Shared.NextInt64(), default);
            head.Epochs[^1] = head.Epochs[^1] with { AfterRevision = 0 };
            (head.Import, head.Revision) = (head.Import.IsActive ? default : head.Import, head.Revision + 1);
        }

        // The previous values in the history may be placeholders.
        history.Restart(context);
        if (head.IsPrimary)
        {
            // A standby may have the real next revision.
            if (head.Segments is not [])
            {
                head.BeginSegment(HistorySegments.IdOf(Random.Shared.NextInt64(), head.Revision));
            }

            // Clients watch from the revision that they have just read, so it needs a record.
            head.Revision++;
            history.Append(context, [], 0);
        }

        return head;
    }

    private static SystemTable TableOf(in Row row) => (SystemTable)row.Key.Span[0];

    private static bool Overlaps(KeyRange left, KeyRange right) =>
        left.Contains(right.From.Span) || right.Contains(left.From.Span);

    // One other result can shift all later revisions and lease ids, and so change any write that depends on the state.
    private void Follow(ReadOnlyMemory<byte> command)
    {
        if (_hasLostEntries)
        {
            return;
        }

        CommandKeys keys = new(command);

        // An index can refuse a write because of any other item.
        bool isChecked = (_hasDiverged || _lostRows.Count + _lostValues.Count > 0) && Engine.Metadata is StoreHead head
            && head.Indexes.Any(index => index is { IsLive: true, Definition.IsUnique: true }
                && keys.Written.Exists(key => Overlaps(key, KeyRange.Prefix(index.Definition.PrefixBytes))));
        _hasDiverged = _hasDiverged || isChecked || keys.ReadsHistory
            || keys.Read.Exists(read => _lostRows.Exists(lost => Overlaps(read, lost)))
            || keys.ValuesRead.Exists(read => _lostValues.Exists(lost => read.Contains(lost.Span)));
        foreach (KeyRange written in _hasDiverged && (keys.IsConditional || isChecked) ? keys.Written : [])
        {
            if (_dependent.Add($"{Convert.ToHexString(written.From.Span)} {Convert.ToHexString(written.To.Span)}"))
            {
                Losses.Add(new(LossKind.Dependent) { Keys = written });
            }
        }
    }

    private IEnumerable<KeyValueRecord> ReadKeys(DamagedTables tables)
    {
        foreach (Row row in tables.Rows(KeySpace.User, withStream: false, _lostRows))
        {
            if (!tables.TryRead(row, out KeyValueRecord record))
            {
                _lostValues.Add(row.Key);
                record = record with { Value = _placeholder };
            }

            yield return record;
        }
    }

    // Makes the rows of each index again from the salvaged keys, as far as it had come.
    private void MatchIndexes(StoreHead head)
    {
        IndexRows rows = new(Engine, head);
        IndexSet.DropStaged(head);
        head.Indexes = Array.ConvertAll(
            head.Indexes, index => index with { Duplicates = 0, Oversized = 0, Unreadable = 0, Outdated = 0 });
        foreach (Row row in head.Indexes is [] ? [] : Rows(KeySpace.User, head))
        {
            rows.Move(row.Key.Span, before: null, Engine.BorrowValue(row).Span);
        }

        Checkpoint(head);
    }

    // Gives every leased key a lease that lists it, and ends the TTLs of lost keys.
    private void MatchLeases(StoreHead head, LogIndex index)
    {
        LeaseTable leases = new(Engine, head, timers: null);
        HashSet<long> replaced = [];
        head.Leases = leases.Scan().LongCount();
        foreach (Row row in Rows(KeySpace.User, head).Where(row => row.Revisions.Lease != 0))
        {
            long id = row.Revisions.Lease;
            if (leases.Find(id) is null)
            {
                leases.Grant(id, ReplacementTtlMilliseconds, isKeyTtl: false, index);
                replaced.Add(id);
            }

            Engine.PutRow(SystemRows.KeyOf(SystemTable.LeasedKeys, id, row.Key.Span), default);
            if (replaced.Contains(id) || _hasDiverged)
            {
                // A lease row that is out of date misses its expiry among the later entries.
                LossKind kind = replaced.Contains(id) ? LossKind.Lease : LossKind.Dependent;
                Losses.Add(new(kind) { Keys = KeyRange.Key(row.Key.ToArray()) });
            }
        }

        foreach (Row row in Rows(KeySpace.System, head).Where(row => TableOf(row) == SystemTable.Leases))
        {
            if (LeaseRow.Of(row) is { IsKeyTtl: true } lease && !leases.HasKeys(lease.Id))
            {
                leases.Remove(lease.Id);
            }
        }

        Checkpoint(head);
    }
}
