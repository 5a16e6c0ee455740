using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Indexing;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Backup.Restoring;

/// <summary>Rewinds a restored store or applies incremental backups to it, and starts its new epoch.</summary>
internal sealed class StoreReplay
{
    private const int CheckpointBytes = 16 << 20;
    private const int RewindPageBytes = 256 << 10;

    private readonly IRevisionEngine _engine;
    private readonly StoreHead _head;
    private readonly RestoreOptions _options;
    private readonly Func<HybridTimestamp, ReadOnlyMemory<byte>> _attachmentAt;
    private readonly LeaseTable _leases;
    private readonly HistoryWriter _history;
    private readonly ShippedChangeWriter _shipped;
    private readonly IndexRows _indexes;
    private LogId _id;
    private bool _hasIncrements;

    // A lease that was last written up to this index is not in the last increment, which may hide its renewal.
    private long _balancesAfter;

    public StoreReplay(
        IRevisionEngine engine, StoreHead head, RestoreOptions options,
        Func<HybridTimestamp, ReadOnlyMemory<byte>> attachmentAt)
    {
        (_engine, _head, _options, _attachmentAt, _id) = (engine, head, options, attachmentAt, engine.CheckpointId);
        _leases = new LeaseTable(engine, head, timers: null);
        _history = new HistoryWriter(engine, head, _leases);
        _indexes = new(engine, head);
        _shipped = new(engine, head, _history, _leases, new RevisionWriter(engine, head, _history, _leases));
    }

    public bool IsPastTarget { get; private set; }

    public bool IsEtcd => _head.IsEtcd;

    public bool IsAtTarget => IsPastTarget || _head.Revision == _options.Revision;

    /// <summary>Undoes the retained history after the wanted revision or time, newest page first.</summary>
    /// <returns>The log time of the last revision that remains.</returns>
    public HybridTimestamp Rewind()
    {
        (_hasIncrements, IsPastTarget) = (true, true);
        HistoryMark target = ReadHistory(history =>
            history.FindLast(mark => mark.Revision <= _options.Revision || mark.Timestamp <= _options.Timestamp));
        while (_head.EndOffset > target.Offset)
        {
            long from = Math.Max(target.Offset, _head.EndOffset - RewindPageBytes);
            UndoAfter(ReadHistory(history => history.FindLast(mark => mark.Offset <= from)));
            Publish(withCheckpoint: _engine.UnwrittenBytes > CheckpointBytes);
        }

        // A standby for a prefix skips revisions.
        if (_head.Revision < _options.Revision)
        {
            _shipped.SkipTo(BeginEntry(default), _options.Revision.Value);
        }

        _head.OldestRevision = Math.Min(_head.OldestRevision, _head.Revision);
        IndexSet.Adopt(_head, [.. ShippedIndexes.At(_head.Indexes, _head.Revision)]);
        return target.Timestamp;
    }

    /// <summary>Applies the changes of one backup, which ends at a revision, as far as the options ask.</summary>
    public void Apply(BlockingStream.Reader frames, long through, HistorySegment[]? segments)
    {
        _head.Segments = _head.Segments is [] && segments is not null ? HistorySegments.Anonymous : _head.Segments;
        _head.ContinueSegments(segments is [] ? null : segments, _head.Revision, through);
        bool isEtcd = frames.TrySkip(ChangeFrames.EtcdMark);
        _head.IsEtcd |= isEtcd;
        bool isFormat2 = isEtcd || frames.TrySkip(ChangeFrames.Format2Mark);
        _head.IsUpgraded |= isFormat2;
        _hasIncrements = true;
        _head.Anchor = TimeAnchor.OfBackup(ChangeFrames.ReadTime(frames));
        StoreIndex[] indexes = ChangeFrames.ReadIndexes(frames);
        while (ChangeFrames.Read(frames) is [_, ..] changes)
        {
            foreach (IGrouping<long, ShippedChange> revision in changes.GroupBy(change => change.Revision))
            {
                IsPastTarget |= revision.Key > _options.Revision || revision.First().Timestamp > _options.Timestamp;
                if (!IsPastTarget)
                {
                    Commit([.. revision]);
                }
            }

            Publish(withCheckpoint: _engine.UnwrittenBytes > CheckpointBytes);
        }

        _balancesAfter = _id.Index.Value;
        if (isFormat2)
        {
            ResumeLeases(frames);
        }

        // A standby for a prefix skips revisions.
        long reached = Math.Min(through, _options.Revision ?? through);
        if (_options.Timestamp is null && _head.Revision < reached)
        {
            _shipped.SkipTo(BeginEntry(default), reached);
        }

        // The backup does not tell when an index was dropped, so a restore to a point within it keeps that index.
        IEnumerable<StoreIndex> kept = IsPastTarget || reached < through
            ? ShippedIndexes.At(indexes, _head.Revision).Concat(_head.Indexes.Where(index => index.IsLive))
            : indexes;
        List<StoreIndex> fitting = [];
        foreach (StoreIndex index in kept.DistinctBy(index => index.Definition))
        {
            if (ShippedIndexes.HasRoom(fitting, index.Definition))
            {
                fitting.Add(index);
            }
        }

        IndexSet.Adopt(_head, [.. fitting]);
    }

    /// <summary>Branches the history, restarts renewable leases and writes the last checkpoint.</summary>
    /// <param name="mayLackRenewals">Whether the backups that were read may not show every keep-alive.</param>
    /// <param name="branchTime">See <see cref="CopyOrigin.BranchTime"/>.</param>
    /// <param name="entropy">The random part of the new history id.</param>
    public StorePosition Finish(bool mayLackRenewals, HybridTimestamp branchTime, long entropy)
    {
        ApplyContext context = BeginEntry(default);
        long restored = _head.Revision;

        // A restore to a time ends at the last change, before the revisions that only indexes took.
        _head.Indexes = Array.ConvertAll(_head.Indexes, index => index with
        {
            CreatedAt = Math.Min(index.CreatedAt, restored),
            ReadyAt = Math.Min(index.ReadyAt, restored),
        });

        // A backup has only committed changes, so revisions alone tell which old positions it includes.
        _head.BeginEpoch(entropy, branchTime);
        _leases.BeginEpoch();
        RevisionJump.AfterLoss(context, _head, _history, isRestore: true);

        // The first leader counts the time since the backup toward the keys' own leases, also those restarted here.
        _head.Anchor = TimeAnchor.OfBackup(_head.Anchor?.BackupTime);
        foreach (LeaseRow lease in _leases.Scan())
        {
            bool keepsTime = lease.IsUnrenewed && lease.RenewedBy > _balancesAfter && !mayLackRenewals;

            // The change feed does not show whether a lease without keys was revoked.
            if ((!_hasIncrements || !_shipped.RemoveIfUnused(lease.Id)) && !keepsTime)
            {
                _leases.Renew(lease, _id.Index);
            }

            // Indexing here spares the first start a rebuild, for which its requests would wait.
            if (_leases.Find(lease.Id) == lease)
            {
                LeaseIndex.Put(_engine, lease);
            }

            if (_engine.UnwrittenBytes > CheckpointBytes)
            {
                Publish(withCheckpoint: true);
            }
        }

        LeaseIndex.MarkComplete(_engine);
        Publish(withCheckpoint: true);
        return new StorePosition(0, _head.HistoryId, restored, _engine.AppliedTimestamp);
    }

    public void Publish(bool withCheckpoint)
    {
        _engine.Metadata = _head with { };
        _engine.Publish();
        if (withCheckpoint)
        {
            IBackgroundWork work = _engine.CaptureCheckpoint(_id, _attachmentAt(_engine.AppliedTimestamp));
            work.Run();
            work.Completed();
        }
    }

    private void UndoAfter(HistoryMark mark)
    {
        HistoryMark position = mark;
        ChangeQuery rest = new(KeyRange.All) { IncludePrevious = true, MaxBytes = int.MaxValue };
        List<KeyValueChange> changes = ReadHistory(history => history.ReadChanges(ref position, rest));

        // Not BeginEntry, which would trim the history that only a hold had kept.
        _id = new LogId(_id.Term, _id.Index.Next());
        _engine.Apply(new ApplyContext(_id, new(_engine.AppliedTimestamp.Value + 1)), []);
        foreach (KeyValueChange first in changes.DistinctBy(change => change.Item.Key, KeyBytesComparer.Instance))
        {
            KeyValueItem old = first.Previous.GetValueOrDefault();
            ShippedChange back = new(old.ModRevision, default, first.Item.Key, old.Value, first.Previous is null);
            PendingChange undo = _shipped.Prepare(
                back with { Lease = old.LeaseId, LeaseTerm = old.LeaseTerm },
                _engine.Find(KeySpace.User, back.Key.Span), _id.Index);
            _leases.Move(undo, _id.Index);
            _indexes.Move(undo.Key.Span, undo.Before, undo.Value.Span);
            _engine.Write(
                KeySpace.User, new KeyValueMutation(undo.Key, undo.Value, undo.IsDelete),
                new KeyRevisions(old.CreateRevision, old.ModRevision, old.ChangeCount, old.LeaseId));
        }

        _history.Truncate(mark);
    }

    private T ReadHistory<T>(Func<HistoryReader, T> read)
    {
        using EngineSnapshot state = _engine.CaptureApplied();
        return read(new HistoryReader(state, _head, new HistoryCache(maxIndexBytes: 0)));
    }

    private void Commit(ShippedChange[] changes)
    {
        if (changes[0].Revision <= _head.Revision)
        {
            throw new InvalidDataException();
        }

        _shipped.Commit(BeginEntry(changes[0].Timestamp), changes);
    }

    private void ResumeLeases(Stream frames)
    {
        while (LeaseFrames.Read(frames) is [_, ..] balances)
        {
            BeginEntry(default);
            Array.ForEach(balances, balance => _leases.Resume(balance, _id.Index));
            Publish(withCheckpoint: _engine.UnwrittenBytes > CheckpointBytes);
        }
    }

    // Revisions can share a timestamp, but entries cannot.
    private ApplyContext BeginEntry(HybridTimestamp timestamp)
    {
        _id = new LogId(_id.Term, _id.Index.Next());
        ApplyContext context = new(_id, new(Math.Max(timestamp.Value, _engine.AppliedTimestamp.Value + 1)));
        _engine.Apply(context, []);
        _history.BeginEntry();
        return context;
    }
}
