using System.Runtime.InteropServices;
using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Transactions;

/// <summary>A key of a range, and its row before the transaction. That row has no value.</summary>
internal readonly record struct ListedKey(ReadOnlyMemory<byte> Key, Row? Before)
{
    public PendingChange ToDelete() => new(Key, Before) { IsDelete = true };
}

/// <summary>What a running transaction sees: its own changes over the applied state.</summary>
/// <remarks>It keeps neither the keys of deleted ranges nor many old values. The commit reads those again.</remarks>
internal sealed class TransactionState(IRevisionEngine engine, StoreHead head)
{
    private const int KeptCapacity = 64;
    private const int MaxKeptOldBytes = 256 << 10;

    private readonly List<PendingChange> _changes = [];
    private readonly List<ReadOnlyMemory<byte>> _newKeys = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _places = new(KeyBytesComparer.Instance);
    private DeletedRuns? _runs;
    private long _oldBytes;

    public LogIndex Index { get; set; }

    /// <summary>Gets the changes to keys that the transaction has named, without the rest of deleted ranges.</summary>
    public ReadOnlySpan<PendingChange> Changes => CollectionsMarshal.AsSpan(_changes);

    public long HistoryBytes { get; private set; }

    private bool HasAllRows => _runs is null && _oldBytes <= MaxKeptOldBytes;

    public void Clear()
    {
        (HistoryBytes, _oldBytes, _runs) = (0, 0, null);
        _changes.Clear();
        _newKeys.Clear();
        _places.Clear();
        if (_changes.Capacity > KeptCapacity)
        {
            _changes.Capacity = _newKeys.Capacity = KeptCapacity;
            _places.TrimExcess(KeptCapacity);
        }
    }

    public KeyValueItem? Get(ReadOnlyMemory<byte> key, bool withValue) => Get(new ListedKey(key, null), withValue);

    public KeyValueItem? Get(in ListedKey listed, bool withValue)
    {
        ReadOnlyMemory<byte> key = listed.Key;
        if (!_places.TryGetValue(key, out int place))
        {
            Row? stored = _runs?.Find(key.Span) is not null ? null
                : withValue || listed.Before is null ? engine.Find(KeySpace.User, key.Span) : listed.Before;

            // The row's own key would keep its value alive.
            return stored is { } row
                ? head.Versioned(
                    KeyValueItem.Of(key, withValue ? engine.BorrowValue(row) : default, row.Index, row.Revisions))
                : null;
        }

        PendingChange change = _changes[place];
        return change.IsDelete
            ? null
            : head.Versioned(
                KeyValueItem.Of(key, withValue ? change.Value : default, Index, change.RevisionsAt(head.Revision + 1)));
    }

    /// <summary>Starts a change of a key, with the lease that the key has so far.</summary>
    public PendingChange Edit(ReadOnlyMemory<byte> key)
    {
        if (_places.TryGetValue(key, out int place))
        {
            return _changes[place] with { IsDelete = false };
        }

        Row? before = engine.Find(KeySpace.User, key.Span);
        long lease = _runs?.Find(key.Span) is null ? before?.Revisions.Lease ?? 0 : 0;
        return new PendingChange(key, before) { Lease = lease };
    }

    public void Set(in PendingChange change)
    {
        DeletedRun? run = change.Before is null ? null : _runs?.Find(change.Key.Span);
        run?.HasPuts |= !change.IsDelete;
        HistoryBytes += change.HistoryBytes;
        if (_places.TryGetValue(change.Key, out int place))
        {
            HistoryBytes -= _changes[place].HistoryBytes;
            _changes[place] = change with { Before = _changes[place].Before };
            return;
        }

        _places.Add(change.Key, _changes.Count);
        if (change.Before is not { } before)
        {
            _changes.Add(change);
            _newKeys.Add(change.Key);
            return;
        }

        HistoryBytes -= run is null ? 0 : new ListedKey(change.Key, before).ToDelete().HistoryBytes;
        _oldBytes += before.Stored.Length;
        _changes.Add(_oldBytes > MaxKeptOldBytes ? change with { Before = WithoutValue(change.Key, before) } : change);
    }

    /// <summary>Starts a range delete. It must pass each live key to <see cref="DeleteNext"/> in ascending order, until
    /// it stops.</summary>
    public void BeginRangeDelete() => _runs?.BeginRange();

    public void DeleteNext(in ListedKey listed)
    {
        if (_places.ContainsKey(listed.Key))
        {
            Set(listed.ToDelete());
        }
        else
        {
            HistoryBytes += listed.ToDelete().HistoryBytes;
            (_runs ??= new()).Add(listed.Key, _changes.Count);
        }
    }

    /// <summary>Lists the keys of a range in order, including those that the transaction has deleted. From format 5 on,
    /// one key stands for a whole deleted run.</summary>
    public IEnumerable<ListedKey> Keys(KeyRange range, bool reverse)
    {
        var order = Comparer<ReadOnlyMemory<byte>>.Create(
            (left, right) => (reverse ? -1 : 1) * left.Span.SequenceCompareTo(right.Span));
        Queue<ReadOnlyMemory<byte>> added = new(_newKeys.Where(key => range.Contains(key.Span)).Order(order));
        using EngineSnapshot state = engine.CaptureApplied();
        for (bool hasMore = true; hasMore;)
        {
            hasMore = false;
            foreach (Row row in state.Rows(KeySpace.User, range.From, range.To, reverse, withValues: false))
            {
                while (added.Count > 0 && order.Compare(added.Peek(), row.Key) < 0)
                {
                    yield return new(added.Dequeue(), null);
                }

                // The caller may keep the key, to sort or to return it.
                engine.Limiter.Use(row.Key.Length);
                DeletedRun? run = head.Has(Feature.LargeDeletes) ? _runs?.Find(row.Key.Span) : null;
                yield return new(row.Key, row);
                if (run is { HasPuts: false })
                {
                    ReadOnlyMemory<byte> end = reverse ? run.First : run.Last;
                    (hasMore, range) = (range.Contains(end.Span), range.After(end, reverse));
                    break;
                }
            }
        }

        while (added.Count > 0)
        {
            yield return new(added.Dequeue(), null);
        }
    }

    /// <summary>Tells why an index refuses its final state; null if none does.</summary>
    public IndexRefusal? RefusalBy(RevisionWriter writer) =>
        head.Indexes is [] ? null : writer.Check.Of(HasAllRows ? _changes : ReadChanges());

    public void Commit(in ApplyContext context, RevisionWriter writer)
    {
        if (HasAllRows)
        {
            writer.Commit(context, Changes);
        }
        else
        {
            writer.Commit(context, new ChangeSequence(ReadChanges(), HistoryBytes));
        }
    }

    private static Row WithoutValue(ReadOnlyMemory<byte> key, in Row row)
    {
        Span<byte> fields = Row.WriteFields(
            stackalloc byte[Row.MaxFieldBytes], row.ValueBytes, row.Index, row.Timestamp, row.Revisions);
        return new Row(row.Space, key, fields.ToArray(), isBorrowed: false);
    }

    // The history lists keys in the order of their first change. That order is part of the format.
    private IEnumerable<PendingChange> ReadChanges()
    {
        using EngineSnapshot state = engine.CaptureApplied();
        IReadOnlyList<DeletedRun> runs = _runs?.InOrderOfDeletion ?? [];
        for (int place = 0, next = 0; place < _changes.Count || next < runs.Count;)
        {
            if (next < runs.Count && runs[next].Place == place)
            {
                foreach (PendingChange inRun in ReadRun(state, runs[next++]))
                {
                    yield return inRun;
                }

                continue;
            }

            PendingChange change = _changes[place];
            if (change.Before is null)
            {
                yield return change;
            }
            else if (_runs?.Find(change.Key.Span) is not { } run || place < run.Place)
            {
                yield return change with { Before = state.Find(KeySpace.User, change.Key.Span) };
            }

            place++;
        }
    }

    private IEnumerable<PendingChange> ReadRun(EngineSnapshot state, DeletedRun run)
    {
        foreach (Row row in state.Rows(KeySpace.User, run.First, KeyRange.Key(run.Last).To))
        {
            if (!_places.TryGetValue(row.Key, out int place))
            {
                yield return new PendingChange(row.Key, row) { IsDelete = true };
            }
            else if (place >= run.Place)
            {
                yield return _changes[place] with { Before = row };
            }
        }
    }
}
