using System.Runtime.InteropServices;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Tree;

namespace Replication.Kv.Links;

/// <summary>Applies what a link ships to a store. A standby has a lease for as long as a key uses it.</summary>
internal sealed class StoreLinkMachine(
    IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases, RevisionWriter writer)
    : LinkMachine(engine, head)
{
    private readonly StoreHead _head = head;

    protected override bool IsEmpty => Select(state => state.Versions(KeySpace.User, default, default).Take(1)) is [];

    protected override bool Apply(in ApplyContext context, List<ShippedChange> changes, LinkPosition through)
    {
        long last = _head.Revision + 1;
        if (!changes.TrueForAll(
            change => IsValid(change) && last <= (last = change.Revision) && last <= through.Revision))
        {
            return false;
        }

        List<PendingChange> revision = [];
        for (int at = 0; at < changes.Count; at++)
        {
            ShippedChange change = changes[at];
            revision.Add(Prepare(change, Engine.Find(KeySpace.User, change.Key.Span), context.Id.Index));
            if (at + 1 == changes.Count || changes[at + 1].Revision != change.Revision)
            {
                // A prefix skips revisions.
                _head.Revision = change.Revision - 1;
                writer.Commit(context with { Timestamp = change.Timestamp }, CollectionsMarshal.AsSpan(revision));
                foreach (PendingChange done in revision)
                {
                    RemoveIfUnused(done.Before?.Revisions.Lease ?? 0);
                }

                revision.Clear();
            }
        }

        if (_head.Revision < through.Revision)
        {
            _head.Revision = through.Revision;
            long timestamp = Math.Max(through.Closed, changes.LastOrDefault().Timestamp.Value);
            history.Append(context with { Timestamp = new(timestamp) }, [], 0);
        }

        return true;
    }

    protected override bool Stage(in ApplyContext context, List<ShippedChange> page)
    {
        if (!page.TrueForAll(IsValid))
        {
            return false;
        }

        foreach (ShippedChange key in page)
        {
            KeyRevisions revisions = new(key.CreateRevision, key.Revision, key.ChangeCount, key.Lease);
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
        Array.ForEach(Select(state => state.Rows(SystemTable.Leases)), row => leases.Remove(SystemRows.NumberOf(row)));
        DeleteRows(SystemTable.LeasedKeys);
        _head.LeaseBytes = 0;
        foreach (KeyVersion row in Select(state => state.Rows(SystemTable.StagedLeases)))
        {
            ShippedChange key = new()
            {
                Key = row.Key.AsMemory(SystemRows.PrefixBytes),
                Lease = SystemRows.NumberOf(row),
                LeaseTerm = row.Revisions.Create,
            };
            leases.Move(Prepare(key, before: null, context.Id.Index), context.Id.Index);
        }

        DeleteRows(SystemTable.StagedLeases);
    }

    protected override void Promoted(in ApplyContext context, bool keepsLeases)
    {
        leases.BeginEpoch();
        foreach (LeaseRow lease in keepsLeases ? [] : leases.ReadAll())
        {
            if (!RemoveIfUnused(lease.Id))
            {
                leases.Renew(lease, context.Id.Index);
            }
        }
    }

    protected override void EpochRaised() => leases.BeginEpoch();

    protected override bool Merge(in ApplyContext context, LinkCommand command) =>
        writer.Merges.Execute(context, command);

    private bool IsValid(ShippedChange change) => change is
    {
        Key.Length: >= 1 and <= KeyValueFormat.KeyBytesMax, Value.Length: <= KeyValueFormat.ValueBytesMax,
    } and ({ IsDelete: false } or { Value.IsEmpty: true, Lease: 0 }) && (change.Lease == 0) == (change.LeaseTerm == 0)
        && (_head.IsUpgraded || !change.HasDeadline);

    private PendingChange Prepare(in ShippedChange change, KeyVersion? before, LogIndex index)
    {
        if (change.Lease != 0 && leases.Find(change.Lease) is null)
        {
            leases.Grant(change.Lease, Math.Abs(change.LeaseTerm), isKeyTtl: change.LeaseTerm < 0, index);
        }

        return new(change.Key, before) { Value = change.Value, IsDelete = change.IsDelete, Lease = change.Lease };
    }

    private bool RemoveIfUnused(long lease)
    {
        bool isUnused = lease != 0 && leases.Find(lease) is { IsKeyTtl: false } && !leases.HasKeys(lease);
        if (isUnused)
        {
            leases.Remove(lease);
        }

        return isUnused;
    }
}
