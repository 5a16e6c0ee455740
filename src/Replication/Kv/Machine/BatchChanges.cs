using System.Runtime.InteropServices;
using Replication.Hosting;

namespace Replication.Kv.Machine;

/// <summary>What the operations of one batch have changed so far; of several changes of a key the last
/// counts.</summary>
internal sealed class BatchChanges
{
    /// <summary>Up to here looking through the list is faster than hashing; above it the work per batch would grow with
    /// its square.</summary>
    private const int ListSearchMax = 12;

    private const int MaxKeptCapacity = 256;

    private readonly List<KeyValueMutation> _changes = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _places = new(KeyBytesComparer.Instance);
    private int _placed;

    public ReadOnlySpan<KeyValueMutation> All => CollectionsMarshal.AsSpan(_changes);

    public bool HasAppends { get; private set; }

    public void Clear()
    {
        _changes.Clear();
        _places.Clear();
        _placed = 0;
        HasAppends = false;
        if (_places.Capacity > MaxKeptCapacity)
        {
            _changes.Capacity = 0;
            _places.TrimExcess();
        }
    }

    public bool TryGet(ReadOnlyMemory<byte> key, out KeyValueMutation change)
    {
        int place = Find(key);
        change = place >= 0 ? _changes[place] : default;
        return place >= 0;
    }

    /// <summary>Takes a change whose bytes are the command's own: a batch of puts looks for no key.</summary>
    public void Add(in KeyValueMutation change) => _changes.Add(change);

    /// <summary>Takes a change in the place of the key's last one, whose value may be large and is let go.</summary>
    public void Set(in KeyValueMutation change)
    {
        HasAppends |= change.IsAppend;
        int place = Find(change.Key);
        if (place >= 0)
        {
            _changes[place] = change;
            return;
        }

        _changes.Add(change);
    }

    public bool IsLastOfKey(int at) => at == _changes.Count - 1 || Find(_changes[at].Key) == at;

    private int Find(ReadOnlyMemory<byte> key)
    {
        if (_changes.Count > ListSearchMax)
        {
            for (; _placed < _changes.Count; _placed++)
            {
                _places[_changes[_placed].Key] = _placed;
            }

            return _places.TryGetValue(key, out int place) ? place : -1;
        }

        for (int i = _changes.Count - 1; i >= 0; i--)
        {
            if (_changes[i].Key.Span.SequenceEqual(key.Span))
            {
                return i;
            }
        }

        return -1;
    }
}
