using System.Buffers;
using System.Runtime.InteropServices;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.Machine;

/// <summary>Commits the changes of one request as the next revision: history, leases and keys.</summary>
internal sealed class RevisionWriter(IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases)
{
    private readonly List<PendingChange> _batch = [];

    public MergeMachine Merges => field ??= new(engine, head, this);

    /// <summary>Commits changes to distinct keys. If none has an effect, no revision is taken.</summary>
    public void Commit(in ApplyContext context, ReadOnlySpan<PendingChange> changes, bool isMerged = false)
    {
        long bytes = 0;
        foreach (ref readonly PendingChange change in changes)
        {
            bytes += change.HistoryBytes;
        }

        if (bytes == 0)
        {
            return;
        }

        if (head.Geo.Mesh is { } mesh && !isMerged)
        {
            Merges.Record(context, mesh, changes);
        }

        head.Revision++;
        history.Append(context, changes, bytes);
        foreach (ref readonly PendingChange change in changes)
        {
            Write(context, change);
        }
    }

    /// <summary>Commits any number of changes with the same result, holding few of them in memory.</summary>
    public void Commit(in ApplyContext context, in ChangeSequence sequence)
    {
        if (sequence.HistoryBytes == 0)
        {
            return;
        }

        if (head.Geo.Mesh is { } mesh)
        {
            // Merged keys cannot have leases, so this collects none of a lease's keys.
            Merges.Record(context, mesh, [.. sequence.Changes.Where(each => mesh.TypeOf(each.Key.Span) is not null)]);
        }

        head.Revision++;
        history.Append(context, sequence);
        foreach (PendingChange change in sequence.Changes)
        {
            Write(context, change);
        }
    }

    /// <summary>Commits a batch. Of several changes to a key, the last counts.</summary>
    public void Commit(in ApplyContext context, BatchChanges batch)
    {
        for (int i = 0; i < batch.All.Length; i++)
        {
            PendingChange change = ChangeAt(batch.All, i);
            if (batch.IsLastOfKey(i))
            {
                _batch.Add(change);
            }
        }

        Commit(context, CollectionsMarshal.AsSpan(_batch));
        _batch.Clear();
    }

    /// <summary>Commits merged puts one by one, and writes the result of each but for the last trailer.</summary>
    public void CommitEach(in ApplyContext context, ReadOnlySpan<KeyValueMutation> puts, IBufferWriter<byte> result)
    {
        for (int i = 0; i < puts.Length; i++)
        {
            if (i > 0)
            {
                StoreResult.WriteTrailer(result, head);
            }

            Commit(context, [ChangeAt(puts, i)]);

            // The session layer has already written the first result code.
            result.Write(PutMerger.OneDone.AsSpan(i == 0 ? 1 : 0));
        }
    }

    private void Write(in ApplyContext context, in PendingChange change)
    {
        leases.Move(change, context.Id.Index);
        engine.Write(
            KeySpace.User, new KeyValueMutation(change.Key, change.Value, change.IsDelete) { IsLasting = true },
            change.IsDelete ? default : change.RevisionsAt(head.Revision));
    }

    private PendingChange ChangeAt(ReadOnlySpan<KeyValueMutation> mutations, int at)
    {
        ref readonly KeyValueMutation mutation = ref mutations[at];
        Row? before = engine.Find(KeySpace.User, mutation.Key.Span);
        return new PendingChange(mutation.Key, before)
        {
            Value = mutation.Value,
            IsDelete = mutation.IsDelete,
            Lease = mutation.KeepsLease ? before?.Revisions.Lease ?? 0 : 0,
        };
    }
}
