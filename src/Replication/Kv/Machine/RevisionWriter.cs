using System.Buffers;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.Machine;

/// <summary>Commits the changes of one request as the next revision: history, leases and keys.</summary>
internal sealed class RevisionWriter(IRevisionEngine engine, StoreHead head, HistoryWriter history, LeaseTable leases)
{
    public MergeMachine Merges => field ??= new(engine, head, this);

    public IndexRows Indexes => field ??= new(engine, head);

    public IndexCheck Check => field ??= new(engine, head, Indexes);

    /// <summary>Tells why an index refuses a batch; null if none does.</summary>
    public IndexRefusal? RefusalOf(BatchChanges batch) => head.Indexes is [] ? null
        : batch.All.Length == 1 ? Check.Of(ChangeAt(batch.All, 0))
        : Check.Of(ChangesOf(batch));

    /// <summary>Commits changes to distinct keys. If none has an effect, no revision is taken.</summary>
    /// <remarks>A faulty peer could repeat a key, so each is looked up again unless the caller has checked.</remarks>
    public void Commit(
        in ApplyContext context, ReadOnlySpan<PendingChange> changes, bool isMerged = false, bool isChecked = false)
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
            Write(context, change, isBeforeCurrent: isChecked || changes.Length == 1);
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
            Merges.Record(context, mesh, sequence.Changes);
        }

        head.Revision++;
        history.Append(context, sequence);
        foreach (PendingChange change in sequence.Changes)
        {
            if (change is { IsDelete: true, Before: { } row })
            {
                leases.Move(change, context.Id.Index);
                MoveEntries(change.Key.Span, row, default);
                engine.Delete(row);
            }
            else
            {
                Write(context, change, isBeforeCurrent: false);
            }
        }
    }

    /// <summary>Commits a batch. Of several changes to a key, the last counts.</summary>
    public void Commit(in ApplyContext context, BatchChanges batch)
    {
        if (batch.All.Length == 1)
        {
            Commit(context, [ChangeAt(batch.All, 0)]);
        }
        else if (batch.All.Length > ChangeSequence.MaxKeptChanges)
        {
            Commit(context, ChangeSequence.Of(ChangesOf(batch)));
        }
        else
        {
            // A list of its own would stay with each of thousands of stores.
            PendingChange[] changes = ArrayPool<PendingChange>.Shared.Rent(batch.All.Length);
            int count = 0;
            for (int i = 0; i < batch.All.Length; i++)
            {
                if (batch.IsLastOfKey(i))
                {
                    changes[count++] = ChangeAt(batch.All, i);
                }
            }

            Commit(context, changes.AsSpan(0, count), isChecked: true);
            changes.AsSpan(0, count).Clear();
            ArrayPool<PendingChange>.Shared.Return(changes);
        }
    }

    /// <summary>Commits merged puts one by one, and writes the result of each but for the last trailer.</summary>
    public void CommitEach(in ApplyContext context, ReadOnlySpan<KeyValueMutation> puts, IBufferWriter<byte> result)
    {
        IndexRefusal?[]? refusals = null;
        long before = head.Revision;
        for (int i = 0; i < puts.Length; i++)
        {
            PendingChange change = ChangeAt(puts, i);
            if (head.Indexes is not [] && Check.Of(change) is { } refusal)
            {
                (refusals ??= new IndexRefusal?[puts.Length])[i] = refusal;
            }
            else
            {
                Commit(context, [change]);
            }
        }

        if (refusals is not null)
        {
            MixedPutResults.Write(result, head, refusals);
            return;
        }

        for (int i = 0; i < puts.Length; i++)
        {
            if (i > 0)
            {
                StoreResult.WriteTrailer(result, before + i, head.HistoryId);
            }

            // The session layer has already written the first result code.
            result.Write(PutMerger.OneDone.AsSpan(i == 0 ? 1 : 0));
        }
    }

    private void Write(in ApplyContext context, in PendingChange change, bool isBeforeCurrent)
    {
        leases.Move(change, context.Id.Index);
        ReadOnlyMemory<byte> value = change.IsAppend
            ? (byte[])[.. engine.BorrowValue(change.Before!.Value).Span, .. change.Value.Span]
            : change.Value;
        KeyValueMutation mutation = new(change.Key, value, change.IsDelete) { IsLasting = true };
        KeyRevisions revisions = change.IsDelete ? default : change.RevisionsAt(head.Revision);
        Row? before = isBeforeCurrent ? change.Before : engine.Find(KeySpace.User, change.Key.Span);
        MoveEntries(change.Key.Span, before, change.IsDelete ? default : value.Span);
        engine.Replace(before, mutation, revisions);
    }

    private void MoveEntries(ReadOnlySpan<byte> key, in Row? before, ReadOnlySpan<byte> after)
    {
        if (head.Indexes is not [])
        {
            Indexes.Move(key, before, after);
        }
    }

    private IEnumerable<PendingChange> ChangesOf(BatchChanges batch) =>
        Enumerable.Range(0, batch.All.Length).Where(batch.IsLastOfKey).Select(at => ChangeAt(batch.All, at));

    private PendingChange ChangeAt(ReadOnlySpan<KeyValueMutation> mutations, int at)
    {
        ref readonly KeyValueMutation mutation = ref mutations[at];
        Row? before = engine.Find(KeySpace.User, mutation.Key.Span);
        return new PendingChange(mutation.Key, before)
        {
            Value = mutation.Value,
            IsDelete = mutation.IsDelete,
            IsAppend = mutation.IsAppend && before is not null,
            Lease = mutation.IsAppend ? before?.Revisions.Lease ?? 0 : 0,
        };
    }
}
