using System.IO.Hashing;

namespace Replication.Patterns.Undo;

/// <summary>Knows for each key which of its changes can be undone next. It keeps only hashes, in bounded memory.
/// </summary>
/// <remarks>The changes of a key form a stack, and only the top one can be undone. An undo pops it. Any other change of
/// the key empties the stack for good, even if a later one brings the same value back.</remarks>
internal sealed class UndoLedger(int itemsInMemory = 1 << 18) : IDisposable
{
    private readonly long _seed = Random.Shared.NextInt64();

    // Changes are numbered from 1.
    private readonly SpillingArray<Change> _changes = new(itemsInMemory);
    private long _changeCount;

    // A hash table with linear probing, at most half full.
    private SpillingArray<KeyState> _keys = new(itemsInMemory);
    private long _capacity = 64;
    private long _keyCount;

    /// <summary>Pushes a change, which has its previous value, and returns its number.</summary>
    public long Add(KeyValueChange change)
    {
        if (2 * _keyCount >= _capacity)
        {
            Grow();
        }

        UInt128 id = IdOf(change.Item.Key.Span);
        (long slot, KeyState key) = Find(id);
        _keyCount += key.Id == 0 ? 1 : 0;
        _changes[++_changeCount] = new(key.Top, change.Previous is { } old ? HashOf(old.Value.Span) : 0, false);
        _keys[slot] = new(id, _changeCount, ModRevisionAfter(change));
        return _changeCount;
    }

    /// <summary>Notes a change that stays.</summary>
    /// <param name="change">The change.</param>
    /// <param name="isUndo">Whether an undo made it, of this range or another.</param>
    public void Follow(KeyValueChange change, bool isUndo)
    {
        (long slot, KeyState key) = Find(IdOf(change.Item.Key.Span));
        if (key.Top == 0)
        {
            return;
        }

        Change top = _changes[key.Top];
        bool pops = isUndo && top.OldHash == (change.IsDelete ? 0 : HashOf(change.Item.Value.Span));
        _changes[key.Top] = top with { IsUndone = pops };
        _keys[slot] = new(key.Id, pops ? top.Below : 0, ModRevisionAfter(change));
    }

    public bool IsUndone(long number) => _changes[number].IsUndone;

    /// <summary>Gets the revision that a key must have for its change to be undone; null if that is not on top.
    /// </summary>
    public long? ConditionOf(long number, ReadOnlySpan<byte> key) =>
        Find(IdOf(key)).Key is var state && state.Top == number ? state.ModRevision : null;

    public void Dispose()
    {
        _changes.Dispose();
        _keys.Dispose();
    }

    private static long ModRevisionAfter(KeyValueChange change) => change.IsDelete ? 0 : change.Revision;

    // Zero stands for a free slot, or for an absent key.
    private UInt128 IdOf(ReadOnlySpan<byte> key) => XxHash128.HashToUInt128(key, _seed) | (UInt128.One << 127);

    private ulong HashOf(ReadOnlySpan<byte> value) => XxHash3.HashToUInt64(value, _seed) | 1;

    private (long Slot, KeyState Key) Find(UInt128 id)
    {
        for (long slot = (long)((ulong)id % (ulong)_capacity); ; slot = (slot + 1) % _capacity)
        {
            KeyState key = _keys[slot];
            if (key.Id == 0 || key.Id == id)
            {
                return (slot, key);
            }
        }
    }

    private void Grow()
    {
        using SpillingArray<KeyState> old = _keys;
        long count = _capacity;
        (_keys, _capacity) = (new(itemsInMemory), 2 * count);
        for (long slot = 0; slot < count; slot++)
        {
            KeyState key = old[slot];
            if (key.Id != 0)
            {
                _keys[Find(key.Id).Slot] = key;
            }
        }
    }

    private readonly record struct Change(long Below, ulong OldHash, bool IsUndone);

    private readonly record struct KeyState(UInt128 Id, long Top, long ModRevision);
}
