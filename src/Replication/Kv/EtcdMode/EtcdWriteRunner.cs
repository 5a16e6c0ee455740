using System.Buffers;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.EtcdMode;

/// <summary>Applies etcd's writes. Nothing reaches the engine until every operation has succeeded.</summary>
internal sealed class EtcdWriteRunner(IRevisionEngine engine, StoreHead head, LeaseTable leases)
    : EtcdEvaluator(head, KeyValueFormat.ResultBytesMax)
{
    /// <summary>The most value bytes that a request's conditions and ranges may load. Part of the format.</summary>
    public const int MaxLoadedBytes = 64 << 20;

    private readonly TransactionState _before = new(engine, head);
    private readonly TransactionState _state = new(engine, head);
    private int _rangeKeys;
    private long _loadedBytes;

    protected override long Revision => Head.Revision + (_state.HistoryBytes > 0 ? 1 : 0);

    public void Run(in ApplyContext context, EtcdOperation operation, RevisionWriter writer, IBufferWriter<byte> result)
    {
        (_rangeKeys, _loadedBytes, _state.Index) = (0, 0, context.Id.Index);
        EtcdResult outcome = Evaluate(operation);

        // Outside a transaction, etcd looks for the lease before the key.
        bool lacksBoth = outcome.Refusal == EtcdRefusal.KeyNotFound
            && operation is EtcdPut { KeepsLease: false, Lease: not 0 } put && leases.Find(put.Lease) is null;
        (lacksBoth ? new EtcdResult { Refusal = EtcdRefusal.LeaseNotFound } : outcome).Write(result);
        if (!IsRefused)
        {
            writer.Commit(context, _state.Changes);
        }

        _state.Clear();
    }

    protected override EtcdResult Execute(EtcdOperation operation) => operation switch
    {
        EtcdPut put => Put(put),
        EtcdDelete delete => Delete(delete),
        _ => base.Execute(operation),
    };

    protected override EtcdRefusal CheckPast(long revision) => base.CheckPast(revision) switch
    {
        EtcdRefusal.None when revision < Head.Revision => EtcdRefusal.PastReadInWrite,
        var refusal => refusal,
    };

    protected override KeyValueItem? Get(ReadOnlyMemory<byte> key, long revision, bool withValue)
    {
        KeyValueItem? item = StateAt(revision).Get(key, withValue);
        _loadedBytes += item?.Value.Length ?? 0;
        if (_loadedBytes > MaxLoadedBytes)
        {
            Refuse(EtcdRefusal.TooLarge);
        }

        return item;
    }

    protected override IEnumerable<KeyValueItem> Scan(RangeQuery query, long revision)
    {
        foreach (ReadOnlyMemory<byte> key in StateAt(revision).Keys(query.Range, query.Reverse))
        {
            if (++_rangeKeys > TransactionRunner.MaxRangeKeys || IsRefused)
            {
                Refuse(EtcdRefusal.TooLarge);
                yield break;
            }

            if (Get(key, revision, query.NeedsValues) is { } item)
            {
                yield return item;
            }
        }
    }

    protected override long Count(KeyRange range, long revision) =>
        Scan(new(range) { CountOnly = true }, revision).LongCount();

    private TransactionState StateAt(long revision) => revision > Head.Revision ? _state : _before;

    private EtcdResult Put(EtcdPut put)
    {
        bool keeps = put.KeepsValue || put.KeepsLease;
        KeyValueItem? previous = keeps || put.ReturnsPrevious ? _state.Get(put.Key, withValue: true) : null;
        if (keeps && previous is null)
        {
            return Refuse(EtcdRefusal.KeyNotFound);
        }

        PendingChange change = _state.Edit(put.Key);
        long lease = put.KeepsLease ? change.Lease : put.Lease;
        if (lease != 0 && lease != change.Lease && leases.Find(lease) is not { IsKeyTtl: false })
        {
            return Refuse(EtcdRefusal.LeaseNotFound);
        }

        Set(change with { Value = put.KeepsValue ? previous!.Value.Value.ToArray() : put.Value, Lease = lease });
        return new()
        {
            Revision = Revision,
            Items = put.ReturnsPrevious && previous is { } item && Charge(item) ? [item] : [],
        };
    }

    private EtcdResult Delete(EtcdDelete delete)
    {
        EtcdKeys keys = delete.Keys;
        IEnumerable<KeyValueItem> found = keys.IsEmpty ? []
            : !keys.IsSingle ? Scan(new(keys.Range) { KeysOnly = !delete.ReturnsPrevious }, Revision)
            : _state.Get(keys.Key, delete.ReturnsPrevious) is { } one ? [one] : [];
        List<KeyValueItem> previous = [];
        long count = 0;
        foreach (KeyValueItem item in found)
        {
            count++;
            Set(new(item.Key, _state.Edit(item.Key).Before) { IsDelete = true });
            if (delete.ReturnsPrevious && Charge(item))
            {
                previous.Add(item);
            }
        }

        return new() { Revision = Revision, Items = previous, Count = count };
    }

    private void Set(in PendingChange change)
    {
        _state.Set(change);
        if (_state.HistoryBytes > Head.Limits.EntryBytes)
        {
            Refuse(EtcdRefusal.TooLarge);
        }
    }
}
