using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Leases;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Importing;

/// <summary>Applies the steps of an import. Keys wait in the staging key space. In
/// <see cref="SystemTable.StagedLeases"/>, each lease has a row with its term, followed by a row for each of its keys.
/// </summary>
internal sealed class ImportMachine(IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases)
{
    private const int RowsPerClear = 16_384;

    /// <summary>Tells why a state cannot take an import; null if it can.</summary>
    public static ImportRefusal? Check(EngineSnapshot state, StoreHead head) =>
        head.Leases > 0 || state.Rows(KeySpace.User, default, default, withValues: false).Any() ? ImportRefusal.NotEmpty
        : head.Geo is not { Links: [], Mesh: null } ? ImportRefusal.Linked
        : null;

    public static KeyRevisions RevisionsOf(in ShippedChange key) =>
        new(key.CreateRevision, key.Revision, key.ChangeCount, key.Lease);

    /// <summary>Returns <see cref="ImportReply.Revision"/>, or an <see cref="ImportRefusal"/>.</summary>
    public long Execute(in ApplyContext context, ReadOnlyMemory<byte> body)
    {
        if (!head.Has(Feature.EtcdMode) || ImportRequest.TryRead(body) is not { } request
            || request.ReadPage() is not { } page)
        {
            return (long)ImportRefusal.Malformed;
        }

        using EngineSnapshot state = engine.CaptureApplied();
        bool isDone = head.Import.Phase == ImportPhase.Done && head.Import.Id == request.Id;
        bool isStaging = head.Import.IsStaging(request.Id);
        return request.Step switch
        {
            ImportStep.Abandon => head.Import.IsActive ? Clear(state, then: default) : head.Revision,

            // A late duplicate must not delete what has been staged since.
            ImportStep.Begin when isStaging || isDone => head.Revision,
            ImportStep.Begin => (long?)Check(state, head) ?? Clear(state, then: new(ImportPhase.Staging, request.Id)),
            ImportStep.Commit when isDone => head.Revision,
            _ when !isStaging => (long)ImportRefusal.Replaced,
            ImportStep.Stage => Stage(page),
            ImportStep.Commit => (long?)Check(state, head) ?? Commit(context, state, request),
            _ => (long)ImportRefusal.Malformed,
        };
    }

    private static bool IsLease(Row row) => row.Key.Length == SystemRows.PrefixBytes;

    private long Clear(EngineSnapshot state, ImportState then)
    {
        IndexSet.DropStaged(head);
        int deleted = 0;
        foreach ((KeySpace space, Row row) in Enumerable.Concat(
            state.Rows(SystemTable.StagedLeases).Select(each => (KeySpace.System, each)),
            state.Rows(KeySpace.Staging, default, default, withValues: false).Select(each => (KeySpace.Staging, each)))
            .Take(RowsPerClear))
        {
            engine.Write(space, new KeyValueMutation(row.Key, default, IsDelete: true), default);
            deleted++;
        }

        bool isClear = deleted < RowsPerClear;
        head.Import = isClear ? then : new(ImportPhase.Clearing, 0);
        return isClear ? head.Revision : 0;
    }

    private long Stage(List<ShippedChange> page)
    {
        foreach (ShippedChange item in page)
        {
            if (!item.Key.IsEmpty)
            {
                engine.Write(
                    KeySpace.Staging, new KeyValueMutation(item.Key, item.Value, IsDelete: false), RevisionsOf(item));
            }

            if (item.Lease != 0)
            {
                engine.PutRow(
                    SystemRows.KeyOf(SystemTable.StagedLeases, item.Lease, item.Key.Span),
                    new(item.LeaseTerm, 0, 0, 0));
            }
        }

        return head.Revision;
    }

    private long Commit(in ApplyContext context, EngineSnapshot state, in ImportRequest request)
    {
        if (state.Rows(SystemTable.StagedLeases).LongCount(IsLease) > head.Limits.Leases)
        {
            return (long)ImportRefusal.TooManyLeases;
        }

        LogIndex index = context.Id.Index;
        engine.SwapStaging();
        IndexSet.Rebuild(head);
        leases.RewriteAll(index, static _ => { }, then: () => AttachLeases(state, index));
        head.BeginEpoch(request.Id, new(long.MaxValue));
        leases.BeginEpoch();
        (head.IsEtcd, head.Revision) = (true, Math.Max(head.Revision, request.SourceRevision));
        RevisionJump.AfterLoss(context, head, history);
        head.Import = new(ImportPhase.Done, request.Id, request.SourceId, request.SourceRevision);
        return head.Revision;
    }

    private void AttachLeases(EngineSnapshot state, LogIndex index)
    {
        long granted = 0;
        foreach (Row row in state.Rows(SystemTable.StagedLeases))
        {
            long lease = SystemRows.NumberOf(row);
            ReadOnlyMemory<byte> key = row.Key[SystemRows.PrefixBytes..];
            engine.DeleteRow(row.Key);
            if (IsLease(row))
            {
                leases.Grant(lease, row.Revisions.Create, isKeyTtl: false, index);
                granted = lease;
            }
            else if (engine.Find(KeySpace.User, key.Span)?.Revisions.Lease != lease)
            {
                // A later page replaced the key.
                continue;
            }
            else if (lease == granted)
            {
                leases.Move(new PendingChange(key, null) { Lease = lease }, index);
            }
            else
            {
                engine.Write(KeySpace.User, new KeyValueMutation(key, default, IsDelete: true), default);
            }
        }
    }
}
