using Replication.Kv.History;
using Replication.Kv.Machine;

namespace Replication.Kv.Shell;

/// <summary>Idle watchers of one key each, such as the waiters of a lock. They share a position and are found by key,
/// so a change costs nothing for those that it does not concern. Not thread-safe.</summary>
/// <remarks>No watcher's key has changed between its own position and the shared one.</remarks>
internal sealed class KeyWatchers
{
    private readonly Dictionary<ReadOnlyMemory<byte>, HashSet<IdleWatchers.Waiter>> _byKey =
        new(KeyBytesComparer.Instance);

    private HistoryMark _position;

    /// <summary>Gets the shared position; null without watchers.</summary>
    public HistoryMark? Position => _byKey.Count > 0 ? _position : null;

    public static bool Precedes(in HistoryMark left, in HistoryMark right) =>
        (left.Offset, left.Revision).CompareTo((right.Offset, right.Revision)) < 0;

    /// <summary>Copies the only key of a range; null if it may have several.</summary>
    public static byte[]? KeyOf(KeyRange range) =>
        range.To.Span is [.. var key, 0] && key.SequenceEqual(range.From.Span) ? key.ToArray() : null;

    /// <summary>Takes a watcher, unless it watches a range or must catch up first.</summary>
    public bool TryAdd(IdleWatchers.Waiter waiter)
    {
        if (waiter.Key is not { } key || (Position is { } shared && Precedes(waiter.Position, shared)))
        {
            return false;
        }

        _position = Position ?? waiter.Position;
        return (_byKey.TryGetValue(key, out var same) ? same : _byKey[key] = []).Add(waiter);
    }

    /// <summary>Removes a watcher if it is here, and brings its position up to date.</summary>
    public void Remove(IdleWatchers.Waiter waiter)
    {
        if (waiter.Key is { } key && _byKey.TryGetValue(key, out var same) && same.Remove(waiter))
        {
            Advance(waiter);
            if (same.Count == 0)
            {
                _byKey.Remove(key);
            }
        }
    }

    /// <summary>Wakes the watchers of the keys in a stretch of history, and returns how many they were.</summary>
    public int Offer(in HistoryMark from, ChangeIndex keys, in HistoryMark end)
    {
        // All watchers may have been replaced while the stretch was read.
        if (Position is null || Precedes(_position, from) || !Precedes(_position, end))
        {
            return 0;
        }

        int woken = 0;
        for ((int at, int last) = keys.Find(KeyRange.All); at < last; at++)
        {
            woken += Wake(keys[at].Key);
        }

        _position = end;
        return woken;
    }

    public void WakeAll() => Array.ForEach([.. _byKey.Keys], key => Wake(key));

    private int Wake(ReadOnlyMemory<byte> key)
    {
        if (!_byKey.Remove(key, out var same))
        {
            return 0;
        }

        foreach (IdleWatchers.Waiter waiter in same)
        {
            Advance(waiter);
            waiter.TrySetResult();
        }

        return same.Count;
    }

    private void Advance(IdleWatchers.Waiter waiter) =>
        waiter.Position = Precedes(waiter.Position, _position) ? _position : waiter.Position;
}
