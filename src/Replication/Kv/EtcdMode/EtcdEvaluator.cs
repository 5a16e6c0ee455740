using Replication.Kv.History;
using Replication.Kv.Transactions;

namespace Replication.Kv.EtcdMode;

/// <summary>Evaluates conditions and ranges by etcd's rules, for both the state machine and snapshot reads.</summary>
/// <param name="head">The head of the state before the request.</param>
/// <param name="maxResultBytes">The most that all operations together may return.</param>
internal abstract class EtcdEvaluator(StoreHead head, long maxResultBytes)
{
    private const int MinSortBytes = 32 << 20;

    private long _resultBytes;
    private EtcdRefusal _refusal;

    protected StoreHead Head => head;

    /// <summary>Gets the revision of the state that the next operation sees.</summary>
    protected virtual long Revision => head.Revision;

    protected bool IsRefused => _refusal != EtcdRefusal.None;

    /// <summary>Applies the options of a range to its only key.</summary>
    public static EtcdResult SelectOne(EtcdRange range, in KeyValueItem? found, long revision) => new()
    {
        Revision = revision,
        Count = found is null ? 0 : 1,
        Items = found is { } item && !range.CountOnly && range.Matches(item)
            ? [range.KeysOnly ? item with { Value = default } : item]
            : [],
    };

    public EtcdResult Evaluate(EtcdOperation operation)
    {
        (_refusal, _resultBytes) = (EtcdRefusal.None, 0);
        EtcdResult result = Execute(operation);
        return IsRefused ? new() { Refusal = _refusal } : result;
    }

    protected abstract KeyValueItem? Get(ReadOnlyMemory<byte> key, long revision, bool withValue);

    /// <summary>Lists a range lazily. The query's limit is only a hint.</summary>
    protected abstract IEnumerable<KeyValueItem> Scan(RangeQuery query, long revision);

    protected abstract long Count(KeyRange range, long revision);

    protected virtual EtcdResult Execute(EtcdOperation operation) =>
        operation is EtcdTransaction transaction ? Branch(transaction) : Read((EtcdRange)operation);

    protected virtual EtcdRefusal CheckPast(long revision) => revision > head.Revision ? EtcdRefusal.FutureRevision
        : revision < head.OldestEtcdRevision ? EtcdRefusal.Compacted : EtcdRefusal.None;

    /// <summary>Counts the rest of a range, after a page that has passed some of its keys.</summary>
    protected virtual long CountRest(KeyRange range, long passed, KeyRange rest, long revision) =>
        Count(rest, revision);

    /// <summary>Asks to hold this many bytes in total. The state machine must always agree.</summary>
    protected virtual bool TryReserve(long bytes) => true;

    /// <summary>Refuses the whole request. The first reason counts.</summary>
    protected EtcdResult Refuse(EtcdRefusal refusal)
    {
        _refusal = IsRefused ? _refusal : refusal;
        return new();
    }

    /// <summary>Counts a returned key against the limit, and tells whether the request may continue.</summary>
    protected bool Charge(in KeyValueItem item)
    {
        _resultBytes += TransactionRunner.SizeOf(item);
        if (_resultBytes > maxResultBytes)
        {
            Refuse(EtcdRefusal.TooLarge);
        }
        else if (!TryReserve(_resultBytes))
        {
            Refuse(EtcdRefusal.Busy);
        }

        return !IsRefused;
    }

    // Ties stay in key order in both directions.
    private static int Compare(EtcdRange range, in KeyValueItem left, in KeyValueItem right)
    {
        int order = range.SortBy switch
        {
            EtcdSortTarget.ChangeCount => left.ChangeCount.CompareTo(right.ChangeCount),
            EtcdSortTarget.CreateRevision => left.CreateRevision.CompareTo(right.CreateRevision),
            EtcdSortTarget.ModRevision => left.ModRevision.CompareTo(right.ModRevision),
            _ => left.Value.Span.SequenceCompareTo(right.Value.Span),
        };
        return order == 0 ? left.Key.Span.SequenceCompareTo(right.Key.Span)
            : range.Order == EtcdSortOrder.Descending ? -order : order;
    }

    private EtcdResult Branch(EtcdTransaction transaction)
    {
        bool holds = true;
        foreach (EtcdCondition condition in transaction.Conditions)
        {
            holds = holds && !IsRefused && Holds(condition);
        }

        EtcdOperation[] branch = holds ? transaction.Then : transaction.Else;
        var results = new EtcdResult[branch.Length];
        for (int i = 0; i < branch.Length && !IsRefused; i++)
        {
            results[i] = Execute(branch[i]);
        }

        return new() { Revision = Revision, Succeeded = holds, Results = results };
    }

    private bool Holds(in EtcdCondition condition)
    {
        (EtcdKeys keys, bool withValue) = (condition.Keys, condition.Target == TxnTarget.Value);
        TxnCondition test = new(condition.Target, keys.Key, condition.Comparison, condition.Number, condition.Value);
        if (keys.IsSingle || keys.IsEmpty)
        {
            return TransactionRunner.Holds(test, keys.IsEmpty ? null : Get(keys.Key, head.Revision, withValue));
        }

        bool hasKeys = false;
        foreach (KeyValueItem item in Scan(new(keys.Range) { KeysOnly = !withValue }, head.Revision))
        {
            hasKeys = true;
            if (!TransactionRunner.Holds(test, item))
            {
                return false;
            }
        }

        return hasKeys || TransactionRunner.Holds(test, null);
    }

    private EtcdResult Read(EtcdRange range)
    {
        if (range.Revision > 0 && CheckPast(range.Revision) is not EtcdRefusal.None and var refusal)
        {
            return Refuse(refusal);
        }

        long at = range.Revision > 0 ? range.Revision : Revision;
        if (range.Keys.IsSingle)
        {
            EtcdResult one = SelectOne(range, Get(range.Keys.Key, at, !range.KeysOnly && !range.CountOnly), Revision);
            return one.Items is [var item] && !Charge(item) ? new() : one;
        }

        int limit = range.Limit is > 0 and < int.MaxValue ? (int)range.Limit : int.MaxValue;
        return range.Keys.IsEmpty ? new() { Revision = Revision }
            : range.CountOnly ? new() { Revision = Revision, Count = Count(range.Keys.Range, at) }
            : range.SortBy == EtcdSortTarget.Key ? ReadInKeyOrder(range, limit, at)
            : ReadSorted(range, limit, at);
    }

    protected virtual EtcdResult ReadInKeyOrder(EtcdRange range, int limit, long at)
    {
        RangeQuery query = new(range.Keys.Range)
        {
            Limit = limit,
            Reverse = range.Order == EtcdSortOrder.Descending,
            KeysOnly = range.KeysOnly || range.HasFilter,
        };
        List<KeyValueItem> items = [];
        (long count, long passed) = (0, 0);
        foreach (KeyValueItem item in Scan(query, at))
        {
            count++;
            if (!range.Matches(item))
            {
                continue;
            }

            if (items.Count == limit)
            {
                long rest = CountRest(query.Range, passed, query.Range.After(items[^1].Key, query.Reverse), at);
                return new() { Revision = Revision, Items = items, Count = passed + rest, HasMore = true };
            }

            items.Add(query.KeysOnly == range.KeysOnly ? item : Get(item.Key, at, withValue: true)!.Value);
            passed = count;
            if (!Charge(items[^1]))
            {
                break;
            }
        }

        return new() { Revision = Revision, Items = items, Count = count };
    }

    // Holds only the best keys so far, and reads their values afterwards unless it sorts by them.
    private EtcdResult ReadSorted(EtcdRange range, int limit, long at)
    {
        SortedSet<KeyValueItem> best = new(Comparer<KeyValueItem>.Create((left, right) => Compare(range, left, right)));
        RangeQuery query = new(range.Keys.Range) { KeysOnly = range.SortBy != EtcdSortTarget.Value };

        // Without an order or a filter, etcd sorts only the keys up to one past the limit.
        bool sortsAll = range.Order != EtcdSortOrder.None || range.HasFilter;
        (long count, long bytes, bool hasMore) = (0, 0, false);
        foreach (KeyValueItem item in Scan(query, at))
        {
            count++;
            if (range.Matches(item) && (sortsAll || !hasMore))
            {
                best.Add(item);
                bytes += TransactionRunner.SizeOf(item);
            }

            if (best.Count > limit)
            {
                hasMore = true;
                bytes -= TransactionRunner.SizeOf(best.Max);
                best.Remove(best.Max);
            }

            // Every key that is held takes room in the result, even if a better one replaces it.
            if (bytes > Math.Max(maxResultBytes, MinSortBytes)
                || (long)best.Count * KeyValuePage.ItemOverheadBytes > maxResultBytes)
            {
                return Refuse(EtcdRefusal.TooLarge);
            }

            if (!TryReserve(_resultBytes + bytes))
            {
                return Refuse(EtcdRefusal.Busy);
            }
        }

        IEnumerable<KeyValueItem> items = best.Select(item => range.KeysOnly ? item with { Value = default }
            : query.KeysOnly ? Get(item.Key, at, withValue: true)!.Value : item);
        return new()
        {
            Revision = Revision,
            Items = [.. items.TakeWhile(item => Charge(item))],
            Count = count,
            HasMore = hasMore,
        };
    }
}
