using System.Buffers;
using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Kv.EtcdMode;

/// <summary>Applies etcd's writes. Nothing reaches the engine until every operation has succeeded.</summary>
/// <remarks>From format 5 on, a request may delete or replace any amount, and its longest read may visit any number of
/// keys. The other limits bound its memory, and keep it from walking the store many times.</remarks>
internal sealed class EtcdWriteRunner(IRevisionEngine engine, StoreHead head, LeaseTable leases)
    : EtcdEvaluator(head, KeyValueFormat.ResultBytesMax)
{
    /// <summary>The most value bytes that a request's conditions and ranges may load. Part of the format.</summary>
    public const int MaxLoadedBytes = 64 << 20;

    private readonly TransactionState _before = new(engine, head);
    private readonly TransactionState _state = new(engine, head);
    private long _rangeKeys;
    private long _longestScan;
    private long _loadedBytes;
    private long _putBytes;

    protected override long Revision => Head.Revision + (_state.HistoryBytes > 0 ? 1 : 0);

    /// <summary>Explains <see cref="EtcdRefusal.TooLarge"/> for a write to a store.</summary>
    public static string ExplainLimits(StoreHead head) =>
        $"the write is too large. It may return {KeyValueFormat.ResultBytesMax} bytes, read {MaxLoadedBytes} and put "
        + $"{head.Limits.EntryBytes} bytes of values, and visit {KeyValueFormat.MaxRangeKeys} keys besides "
        + "those of its deletes and its longest read. Delete without prev_kv, or use smaller ranges.";

    public void Run(in ApplyContext context, EtcdOperation operation, RevisionWriter writer, IBufferWriter<byte> result)
    {
        (_rangeKeys, _longestScan, _loadedBytes, _putBytes, _state.Index) = (0, 0, 0, 0, context.Id.Index);
        EtcdResult outcome = Evaluate(operation);

        if (!IsRefused && _state.RefusalBy(writer) is { } refusal)
        {
            refusal.Write(result);
            _state.Clear();
            return;
        }

        // Outside a transaction, etcd looks for the lease before the key.
        bool lacksBoth = outcome.Refusal == EtcdRefusal.KeyNotFound
            && operation is EtcdPut { KeepsLease: false, Lease: not 0 } put && leases.Find(put.Lease) is null;
        (lacksBoth ? new EtcdResult { Refusal = EtcdRefusal.LeaseNotFound } : outcome).Write(result);
        if (!IsRefused)
        {
            _state.Commit(context, writer);
        }

        _state.Clear();
    }

    protected override EtcdResult Execute(EtcdOperation operation) => operation switch
    {
        EtcdPut put => Put(put),
        EtcdDelete delete => delete.Keys.IsSingle ? DeleteKey(delete) : DeleteRange(delete),
        _ => base.Execute(operation),
    };

    protected override EtcdRefusal CheckPast(long revision) => base.CheckPast(revision) switch
    {
        EtcdRefusal.None when revision < Head.Revision => EtcdRefusal.PastReadInWrite,
        var refusal => refusal,
    };

    protected override KeyValueItem? Get(ReadOnlyMemory<byte> key, long revision, bool withValue) =>
        Load(new ListedKey(key, null), revision, withValue);

    protected override IEnumerable<KeyValueItem> Scan(RangeQuery query, long revision)
    {
        long length = 0;
        foreach (ListedKey key in StateAt(revision).Keys(query.Range, query.Reverse))
        {
            length++;
            Visit(isFree: length > _longestScan);
            _longestScan = Math.Max(_longestScan, length);
            if (IsRefused)
            {
                yield break;
            }

            if (Load(key, revision, query.NeedsValues) is { } item)
            {
                yield return item;
            }
        }
    }

    protected override long Count(KeyRange range, long revision) =>
        Scan(new(range) { CountOnly = true }, revision).LongCount();

    private TransactionState StateAt(long revision) => revision > Head.Revision ? _state : _before;

    private void Visit(bool isFree)
    {
        _rangeKeys += isFree && Head.Has(Feature.LargeDeletes) ? 0 : 1;
        RefuseAbove(KeyValueFormat.MaxRangeKeys, _rangeKeys);
    }

    private KeyValueItem? Load(in ListedKey key, long revision, bool withValue)
    {
        KeyValueItem? item = StateAt(revision).Get(key, withValue);
        _loadedBytes += item?.Value.Length ?? 0;
        RefuseAbove(MaxLoadedBytes, _loadedBytes);
        return item;
    }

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

    private EtcdResult DeleteKey(EtcdDelete delete)
    {
        if (_state.Get(delete.Keys.Key, delete.ReturnsPrevious) is not { } item)
        {
            return new() { Revision = Revision };
        }

        Set(new(item.Key, _state.Edit(item.Key).Before) { IsDelete = true });
        return new() { Revision = Revision, Items = delete.ReturnsPrevious && Charge(item) ? [item] : [], Count = 1 };
    }

    private EtcdResult DeleteRange(EtcdDelete delete)
    {
        List<KeyValueItem> previous = [];
        (long count, long revision) = (0, Revision);
        _state.BeginRangeDelete();
        foreach (ListedKey key in delete.Keys.IsEmpty ? [] : StateAt(revision).Keys(delete.Keys.Range, reverse: false))
        {
            KeyValueItem? found = Load(key, revision, delete.ReturnsPrevious);
            Visit(isFree: found is not null);
            if (found is { } item)
            {
                count++;
                _state.DeleteNext(key);
                CheckSize();
                if (delete.ReturnsPrevious && Charge(item))
                {
                    previous.Add(item);
                }
            }

            if (IsRefused)
            {
                break;
            }
        }

        return new() { Revision = Revision, Items = previous, Count = count };
    }

    private void Set(in PendingChange change)
    {
        _state.Set(change);
        _putBytes += change.Value.Length;
        CheckSize();
    }

    private void CheckSize() =>
        RefuseAbove(Head.Limits.EntryBytes, Head.Has(Feature.LargeDeletes) ? _putBytes : _state.HistoryBytes);

    private void RefuseAbove(long limit, long amount)
    {
        if (amount > limit)
        {
            Refuse(EtcdRefusal.TooLarge);
        }
    }
}
