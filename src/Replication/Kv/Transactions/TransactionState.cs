using System.Runtime.InteropServices;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Transactions;

/// <summary>What a running transaction sees: its own changes over the applied state.</summary>
internal sealed class TransactionState(IRevisionEngine engine, StoreHead head)
{
    private const int KeptCapacity = 64;

    private readonly List<PendingChange> _changes = [];
    private readonly List<ReadOnlyMemory<byte>> _newKeys = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _places = new(KeyBytesComparer.Instance);

    public LogIndex Index { get; set; }

    public ReadOnlySpan<PendingChange> Changes => CollectionsMarshal.AsSpan(_changes);

    public long HistoryBytes { get; private set; }

    public void Clear()
    {
        HistoryBytes = 0;
        _changes.Clear();
        _newKeys.Clear();
        _places.Clear();
        if (_changes.Capacity > KeptCapacity)
        {
            _changes.Capacity = KeptCapacity;
            _places.TrimExcess(KeptCapacity);
        }
    }

    public KeyValueItem? Get(ReadOnlyMemory<byte> key, bool withValue)
    {
        if (!_places.TryGetValue(key, out int place))
        {
            return engine.Find(KeySpace.User, key.Span) is { } version
                ? KeyValueItem.Of(version, withValue ? engine.BorrowValue(version) : default)
                : null;
        }

        PendingChange change = _changes[place];
        return change.IsDelete
            ? null
            : KeyValueItem.Of(key, withValue ? change.Value : default, Index, change.RevisionsAt(head.Revision + 1));
    }

    /// <summary>Starts a change of a key, with the lease that the key has so far.</summary>
    public PendingChange Edit(ReadOnlyMemory<byte> key)
    {
        if (_places.TryGetValue(key, out int place))
        {
            return _changes[place] with { IsDelete = false };
        }

        Row? before = engine.Find(KeySpace.User, key.Span);
        return new PendingChange(key, before) { Lease = before?.Revisions.Lease ?? 0 };
    }

    public void Set(in PendingChange change)
    {
        HistoryBytes += change.HistoryBytes;
        if (_places.TryGetValue(change.Key, out int place))
        {
            HistoryBytes -= _changes[place].HistoryBytes;
            _changes[place] = change;
            return;
        }

        _places.Add(change.Key, _changes.Count);
        _changes.Add(change);
        if (change.Before is null)
        {
            _newKeys.Add(change.Key);
        }
    }

    /// <summary>Lists the keys of a range in order, including those that the transaction has deleted.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Keys(KeyRange range, bool reverse)
    {
        var order = Comparer<ReadOnlyMemory<byte>>.Create(
            (left, right) => (reverse ? -1 : 1) * left.Span.SequenceCompareTo(right.Span));
        Queue<ReadOnlyMemory<byte>> added = new(_newKeys.Where(key => range.Contains(key.Span)).Order(order));
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row version in state.Rows(KeySpace.User, range.From, range.To, reverse, withValues: false))
        {
            while (added.Count > 0 && order.Compare(added.Peek(), version.Key) < 0)
            {
                yield return added.Dequeue();
            }

            yield return version.Key;
        }

        while (added.Count > 0)
        {
            yield return added.Dequeue();
        }
    }
}
