using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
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

    /// <summary>Commits several revisions, whose changes are in order and can be enumerated repeatedly.</summary>
    public void CommitAll(ApplyContext context, IEnumerable<ShippedChange> changes)
    {
        List<ShippedChange> kept = [];
        (int start, int count) = (0, 0);
        foreach (ShippedChange change in changes)
        {
            if (count > 0 && change.Revision != kept[0].Revision)
            {
                EndRevision();
            }

            if (count++ < ChangeSequence.MaxKeptChanges)
            {
                kept.Add(change);
            }
        }

        EndRevision();

        void EndRevision()
        {
            if (count > kept.Count)
            {
                CommitMany(context, changes.Skip(start).Take(count));
            }
            else if (count > 0)
            {
                Commit(context, kept);
            }

            (start, count) = (start + count, 0);
            kept.Clear();
        }
    }

    /// <summary>Commits all changes of one revision, which must be later than the store's.</summary>
    public void Commit(in ApplyContext context, IReadOnlyList<ShippedChange> revision)
    {
        if (revision.Count > ChangeSequence.MaxKeptChanges)
        {
            CommitMany(context, revision);
            return;
        }

        Span<PendingChange> pending = revision.Count == 1 ? _single : new PendingChange[revision.Count];
        for (int at = 0; at < revision.Count; at++)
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

        return PendingOf(change, before);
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

    private static PendingChange PendingOf(in ShippedChange change, Row? before) =>
        new(change.Key, before) { Value = change.Value, IsDelete = change.IsDelete, Lease = change.Lease };

    // A revision changes each key once, so every pass finds the same old rows.
    private void CommitMany(in ApplyContext context, IEnumerable<ShippedChange> revision)
    {
        ShippedChange last = default;
        foreach (ShippedChange change in revision)
        {
            Prepare(change, before: null, context.Id.Index);
            last = change;
        }

        IEnumerable<PendingChange> Pending() =>
            revision.Select(change => PendingOf(change, engine.Find(KeySpace.User, change.Key.Span)));

        long[] used =
        [
            .. Pending().Select(change => change.Before?.Revisions.Lease ?? 0)
                .Where(lease => lease != 0 && leases.Find(lease) is { IsKeyTtl: false }).Distinct(),
        ];
        head.Revision = last.Revision - 1;
        writer.Commit(context with { Timestamp = last.Timestamp }, ChangeSequence.Of(Pending()));
        foreach (long lease in used)
        {
            RemoveIfUnused(lease);
        }
    }
}
