using Replication.Kv.History;
using Replication.Kv.Machine;
using WatchersByPrefix = System.Collections.Generic.Dictionary<
    System.ReadOnlyMemory<byte>, System.Collections.Generic.HashSet<Replication.Kv.Shell.IdleWatchers.Waiter>>;

namespace Replication.Kv.Shell;

/// <summary>Idle watchers that share a position. They are found by key or prefix, so a change costs nothing for those
/// that it does not concern. Not thread-safe.</summary>
/// <remarks>No watcher's key has changed between its own position and the shared one.</remarks>
internal sealed class KeyWatchers
{
    private readonly Dictionary<int, WatchersByPrefix> _byLength = [];

    private HistoryMark _position;

    /// <summary>Gets the shared position; null without watchers.</summary>
    public HistoryMark? Position => _byLength.Count > 0 ? _position : null;

    public static bool Precedes(in HistoryMark left, in HistoryMark right) =>
        (left.Offset, left.Revision).CompareTo((right.Offset, right.Revision)) < 0;

    /// <summary>Takes a watcher, unless it must catch up first.</summary>
    public bool TryAdd(IdleWatchers.Waiter waiter)
    {
        if (Position is { } shared && Precedes(waiter.Position, shared))
        {
            return false;
        }

        _position = Position ?? waiter.Position;
        (int length, ReadOnlyMemory<byte> prefix) = (waiter.Keys.MatchLength, waiter.Keys.Prefix);
        WatchersByPrefix byPrefix =
            _byLength.GetValueOrDefault(length) ?? (_byLength[length] = new(KeyBytesComparer.Instance));
        waiter.Bucket = byPrefix.GetValueOrDefault(prefix) ?? (byPrefix[prefix] = []);
        return waiter.Bucket.Add(waiter);
    }

    /// <summary>Removes a watcher if it is here, and brings its position up to date.</summary>
    public void Remove(IdleWatchers.Waiter waiter)
    {
        if (waiter.Bucket is not { } bucket)
        {
            return;
        }

        waiter.Bucket = null;
        waiter.Position = Precedes(waiter.Position, _position) ? _position : waiter.Position;
        bucket.Remove(waiter);
        if (bucket.Count == 0)
        {
            WatchersByPrefix byPrefix = _byLength[waiter.Keys.MatchLength];
            byPrefix.Remove(waiter.Keys.Prefix);
            if (byPrefix.Count == 0)
            {
                _byLength.Remove(waiter.Keys.MatchLength);
            }
        }
    }

    /// <summary>Wakes the watchers of the keys in a stretch of history.</summary>
    /// <returns>How many it has examined whose keys had not changed.</returns>
    public int Offer(in HistoryMark from, ChangeIndex keys, in HistoryMark end)
    {
        // All watchers may have been replaced while the stretch was read.
        if (Position is null || Precedes(_position, from) || !Precedes(_position, end))
        {
            return 0;
        }

        int unaffected = 0;
        foreach (IdleWatchers.Waiter waiter in CandidatesOf(keys))
        {
            if (!waiter.Keys.AnyIn(keys))
            {
                unaffected++;
            }
            else if (Precedes(waiter.Position, end))
            {
                Wake(waiter);
            }
        }

        _position = end;
        return unaffected;
    }

    public void WakeAll() =>
        Array.ForEach([.. _byLength.Values.SelectMany(byPrefix => byPrefix.Values).SelectMany(same => same)], Wake);

    private List<IdleWatchers.Waiter> CandidatesOf(ChangeIndex keys)
    {
        List<IdleWatchers.Waiter> candidates = [];
        foreach ((int length, WatchersByPrefix byPrefix) in _byLength)
        {
            // The keys are sorted, so those with one prefix are adjacent.
            HashSet<IdleWatchers.Waiter>? previous = null;
            for ((int at, int last) = keys.Find(KeyRange.All); at < last; at++)
            {
                ReadOnlyMemory<byte> key = keys[at].Key;
                if (byPrefix.GetValueOrDefault(key[..Math.Min(length, key.Length)]) is { } bucket && bucket != previous)
                {
                    candidates.AddRange(bucket);
                    previous = bucket;
                }
            }
        }

        return candidates;
    }

    private void Wake(IdleWatchers.Waiter waiter)
    {
        Remove(waiter);
        waiter.TrySetResult();
    }
}
