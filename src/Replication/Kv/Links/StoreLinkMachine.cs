using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Indexing;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Links;

/// <summary>Applies what a link ships to a store. A standby has a lease for as long as a key uses it.</summary>
internal sealed class StoreLinkMachine(
    IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases, RevisionWriter writer)
    : LinkMachine(engine, head)
{
    private readonly StoreHead _head = head;
    private readonly ShippedChangeWriter _shipped = new(engine, head, history, leases, writer);
    private readonly IndexRows _indexes = writer.Indexes;

    protected override bool IsEmpty
    {
        get
        {
            using EngineSnapshot state = Engine.CaptureApplied();
            return DisposableKeys.AreAll(state, _head, row => Engine.BorrowValue(row));
        }
    }

    protected override bool Apply(in ApplyContext context, IEnumerable<ShippedChange> changes, LinkPosition through)
    {
        long earliest = _head.Revision + 1;
        foreach (ShippedChange change in changes)
        {
            if (!IsValid(change) || change.Revision < earliest || change.Revision > through.Revision)
            {
                return false;
            }

            earliest = change.Revision;
        }

        if (ShippedIndexes.Decode(through.Indexes) is not { } indexes)
        {
            return false;
        }

        IndexSet.Adopt(_head, indexes);
        _shipped.CommitAll(context, changes);
        if (_head.Revision < through.Revision)
        {
            long timestamp = Math.Max(through.Closed, changes.LastOrDefault().Timestamp.Value);
            _shipped.SkipTo(context with { Timestamp = new(timestamp) }, through.Revision);
        }

        CopyEtcdMode(through);
        return true;
    }

    // Staged indexes start with the first key of a snapshot, so that they are complete at the switch.
    protected override bool BeginPage(LinkPosition? snapshot)
    {
        StoreIndex[]? indexes = ShippedIndexes.Decode(snapshot?.Indexes);
        if (indexes is not null && indexes.Length + _head.Indexes.Length > 0
            && Select(state => state.Rows(KeySpace.Staging, default, default, withValues: false).Take(1)) is [])
        {
            IndexSet.DropStaged(_head);
            Array.ForEach(indexes, index => IndexSet.Add(_head, index, IndexPhase.Staged));
        }

        return indexes is not null;
    }

    protected override void StagingCleared() => IndexSet.DropStaged(_head);

    protected override bool CanSwitchTo(LinkPosition position) => ShippedIndexes.Decode(position.Indexes) is not null;

    protected override bool Stage(in ApplyContext context, List<ShippedChange> page)
    {
        if (!page.TrueForAll(IsValid))
        {
            return false;
        }

        foreach (ShippedChange key in page)
        {
            KeyRevisions revisions = new(key.CreateRevision, key.Revision, key.ChangeCount, key.Lease);
            if (_head.Indexes is not [])
            {
                Row? before = Engine.Find(KeySpace.Staging, key.Key.Span);
                _indexes.Move(key.Key.Span, before, key.Value.Span, isStaged: true);
            }

            Engine.Write(KeySpace.Staging, new KeyValueMutation(key.Key, key.Value, IsDelete: false), revisions);
            if (key.Lease != 0)
            {
                Engine.PutRow(
                    SystemRows.KeyOf(SystemTable.StagedLeases, key.Lease, key.Key.Span), new(key.LeaseTerm, 0, 0, 0));
            }
        }

        return true;
    }

    protected override void Switched(in ApplyContext context, LinkPosition position)
    {
        history.Restart(context with { Timestamp = new(position.Closed) });
        _head.CompactedRevision = -1;
        (_head.JumpEpoch, _head.Import) = (1, default);
        _head.Anchor = _head.Has(Feature.Downtime) ? TimeAnchor.OfBackup(position.BackupTime) : null;
        CopyEtcdMode(position);
        IndexSet.Switch(_head);
        IndexSet.Adopt(_head, ShippedIndexes.Decode(position.Indexes)!);
        LogIndex index = context.Id.Index;
        leases.RewriteAll(index, lease => leases.Remove(lease.Id), then: () => AttachStagedKeys(index));
    }

    protected override void Promoted(in ApplyContext context, bool keepsLeases)
    {
        leases.BeginEpoch();
        if (keepsLeases)
        {
            return;
        }

        LogIndex index = context.Id.Index;
        leases.RewriteAll(index, lease =>
        {
            if (!_shipped.RemoveIfUnused(lease.Id))
            {
                leases.Renew(lease, index);
            }
        });
    }

    protected override void Branched(in ApplyContext context) => RevisionJump.AfterLoss(context, _head, history);

    protected override void EpochRaised() => leases.BeginEpoch();

    protected override void DiscardHistory(long revision) => history.Purge(revision);

    protected override bool Merge(in ApplyContext context, LinkCommand command) =>
        writer.Merges.Execute(context, command);

    private void CopyEtcdMode(LinkPosition source)
    {
        if (_head.Has(Feature.EtcdMode) && source.Settings is { Length: 2 * sizeof(long) } settings)
        {
            _head.IsEtcd = true;
            _head.JumpEpoch = (int)LittleEndian.At(settings, 1);
            _head.CompactedRevision = Math.Min(LittleEndian.At(settings, 0), source.Revision);
            history.FollowCompaction();
        }
    }

    private void AttachStagedKeys(LogIndex index)
    {
        DeleteRows(SystemTable.LeasedKeys);
        _head.LeaseBytes = 0;
        using EngineSnapshot state = Engine.CaptureApplied();
        foreach (Row row in state.Rows(SystemTable.StagedLeases))
        {
            ShippedChange key = new()
            {
                Key = row.Key[SystemRows.PrefixBytes..],
                Lease = SystemRows.NumberOf(row),
                LeaseTerm = row.Revisions.Create,
            };
            leases.Move(_shipped.Prepare(key, before: null, index), index);
        }

        DeleteRows(SystemTable.StagedLeases);
    }

    private bool IsValid(ShippedChange change) => change is
    {
        Key.Length: >= 1 and <= KeyValueFormat.KeyBytesMax, Value.Length: <= KeyValueFormat.ValueBytesMax,
    } and ({ IsDelete: false } or { Value.IsEmpty: true, Lease: 0 }) && (change.Lease == 0) == (change.LeaseTerm == 0)
        && (_head.Has(Feature.Deadlines) || !change.HasDeadline);
}
