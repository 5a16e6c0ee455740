using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.Links;

/// <summary>Writes the changes of another copy of a store, from a link or a backup, with their own revisions.</summary>
/// <remarks>The change feed shows no grants or revocations, so a lease exists for as long as a key uses it.</remarks>
internal sealed class ShippedChangeWriter(
    IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases, RevisionWriter writer)
{
    // Most revisions have one change.
    private readonly PendingChange[] _single = new PendingChange[1];

    /// <summary>Commits all changes of one revision, which must be later than the store's.</summary>
    public void Commit(in ApplyContext context, ReadOnlySpan<ShippedChange> revision)
    {
        if (revision.Length > ChangeSequence.MaxKeptChanges && SortedDeletesOf(revision) is { } keys)
        {
            head.Revision = revision[^1].Revision - 1;
            Delete(context with { Timestamp = revision[^1].Timestamp }, keys);
            return;
        }

        Span<PendingChange> pending = revision.Length == 1 ? _single : new PendingChange[revision.Length];
        for (int at = 0; at < revision.Length; at++)
        {
            pending[at] = Prepare(revision[at], engine.Find(KeySpace.User, revision[at].Key.Span), context.Id.Index);
        }

        // A copy of a prefix skips revisions.
        head.Revision = revision[^1].Revision - 1;
        writer.Commit(context with { Timestamp = revision[^1].Timestamp }, pending);
        foreach (PendingChange done in pending)
        {
            RemoveIfUnused(done.Before?.Revisions.Lease ?? 0);
        }

        pending.Clear();
    }

    /// <summary>Advances to a later revision that changed no key of this copy.</summary>
    public void SkipTo(in ApplyContext context, long revision)
    {
        head.Revision = revision;
        history.Append(context, [], 0);
    }

    /// <summary>Converts a change, and grants its lease if that is new here.</summary>
    public PendingChange Prepare(in ShippedChange change, Row? before, LogIndex index)
    {
        leases.RemoveIfReplaced(change.Lease, change.LeaseTerm);
        if (change.Lease != 0 && leases.Find(change.Lease) is null)
        {
            leases.Grant(change.Lease, Math.Abs(change.LeaseTerm), isKeyTtl: change.LeaseTerm < 0, index);
        }

        return new(change.Key, before) { Value = change.Value, IsDelete = change.IsDelete, Lease = change.Lease };
    }

    /// <summary>Removes a lease without keys. <see cref="LeaseTable.Move"/> removes a key's own lease.</summary>
    public bool RemoveIfUnused(long lease)
    {
        bool isUnused = lease != 0 && leases.Find(lease) is { IsKeyTtl: false } && !leases.HasKeys(lease);
        if (isUnused)
        {
            leases.Remove(lease);
        }

        return isUnused;
    }

    // The end of a lease and a range delete have this form. The order proves that the keys are distinct.
    private static ReadOnlyMemory<byte>[]? SortedDeletesOf(ReadOnlySpan<ShippedChange> revision)
    {
        var keys = new ReadOnlyMemory<byte>[revision.Length];
        for (int at = 0; at < keys.Length; at++)
        {
            keys[at] = revision[at].Key;
            if (revision[at] is not { IsDelete: true, Value.IsEmpty: true, Lease: 0 }
                || (at > 0 && keys[at - 1].Span.SequenceCompareTo(keys[at].Span) >= 0))
            {
                return null;
            }
        }

        return keys;
    }

    private void Delete(in ApplyContext context, ReadOnlyMemory<byte>[] keys)
    {
        IEnumerable<PendingChange> Deletes() =>
            keys.Select(key => new PendingChange(key, engine.Find(KeySpace.User, key.Span)) { IsDelete = true });

        long[] used = [.. Deletes().Select(delete => delete.Before?.Revisions.Lease ?? 0).Distinct()];
        writer.Commit(context, ChangeSequence.Of(Deletes()));
        foreach (long lease in used)
        {
            RemoveIfUnused(lease);
        }
    }
}
