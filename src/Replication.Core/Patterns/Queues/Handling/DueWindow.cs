using System.IO.Hashing;

namespace Replication.Patterns.Queues;

/// <summary>The marker of a waiting message, as one instance has seen it.</summary>
internal sealed class Ticket(byte[] key, string id, long due)
{
    public byte[] Key => key;

    public string Id => id;

    public long Due => due;

    public uint Hash { get; } = XxHash32.HashToUInt32(key);

    /// <summary>Gets or sets the local time at which this instance first passed it over; null until then.</summary>
    public TimeSpan? PassedAt { get; set; }
}

/// <summary>A copy of the owners and the first waiting messages of a partition, which a watch keeps current. It
/// chooses what to claim. Thread-safe.</summary>
/// <remarks>It has every marker below its horizon, and reads on from there. So its memory and its reads depend neither
/// on the messages that wait behind, nor on the tombstones of those that are done.</remarks>
internal sealed class DueWindow(QueueKeys keys)
{
    /// <summary>The most markers that it keeps.</summary>
    public const int Capacity = 2 * PageSize;

    private const int PageSize = 1024;

    private readonly Lock _gate = new();
    private readonly List<Ticket> _tickets = [];
    private readonly List<string> _owners = [];
    private readonly byte[] _waitingStart = keys.RangeOf(QueueKeyKind.Waiting).From.ToArray();

    // Null if it has the whole range.
    private byte[]? _horizon = keys.Watched.From.ToArray();

    /// <summary>Gets how long a due message is left to the instance whose share it is.</summary>
    public static TimeSpan StealAfter { get; } = TimeSpan.FromMilliseconds(50);

    public int Count => Locked(() => _tickets.Count);

    /// <summary>Gets the time of the first message; null if it knows none.</summary>
    public long? FirstDue => Locked(() => _tickets is [var first, ..] ? first.Due : (long?)null);

    /// <summary>Gets the read that extends it; null if it has enough.</summary>
    public RangeQuery? NextRead => Locked(() => _horizon is null || _tickets.Count > PageSize / 2
        ? null
        : new RangeQuery(keys.Watched with { From = _horizon }) { Limit = PageSize, KeysOnly = true });

    /// <summary>Forgets all, because the watch has failed.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _tickets.Clear();
            _owners.Clear();
            _horizon = keys.Watched.From.ToArray();
        }
    }

    /// <summary>Adds the result of <see cref="NextRead"/>. It must be at least as new as all changes so far. Older
    /// changes may follow, and lead back to the same state.</summary>
    public void Extend(KeyValuePage page)
    {
        lock (_gate)
        {
            _horizon = page.HasMore ? page.NextFrom.ToArray() : null;
            foreach (KeyValueItem item in page.Items)
            {
                Apply(item.Key.Span, isDelete: false);
            }
        }
    }

    /// <summary>Applies changes. Returns whether an owner has gone.</summary>
    public bool Apply(IReadOnlyList<KeyValueChange> changes)
    {
        bool hasOwnerGone = false;
        lock (_gate)
        {
            foreach (KeyValueChange change in changes)
            {
                hasOwnerGone |= Apply(change.Item.Key.Span, change.IsDelete) && change.IsDelete;
            }
        }

        return hasOwnerGone;
    }

    /// <summary>Removes claimed markers before the watch reports it. One that was put again stays.</summary>
    public void Remove(List<Ticket> claimed)
    {
        lock (_gate)
        {
            foreach (Ticket ticket in claimed)
            {
                if (IndexOf(ticket.Key) is >= 0 and int index && _tickets[index] == ticket)
                {
                    _tickets.RemoveAt(index);
                }
            }
        }
    }

    /// <summary>Chooses due messages for an owner.</summary>
    /// <remarks>The owners divide the messages by a hash, so their claims seldom conflict. An owner with room left also
    /// takes what another has left waiting, from a random place, because other owners do the same.</remarks>
    /// <param name="owner">The owner's name.</param>
    /// <param name="now">A log time that the store has reached.</param>
    /// <param name="localTime">A monotonic time.</param>
    /// <param name="count">The most messages.</param>
    /// <param name="random">Chooses the place.</param>
    public List<Ticket> Choose(string owner, long now, TimeSpan localTime, int count, Random random)
    {
        List<Ticket> chosen = [];
        List<Ticket> left = [];
        lock (_gate)
        {
            // The watch may not have reported this owner yet.
            int rank = _owners.BinarySearch(owner, StringComparer.Ordinal);
            (int share, int shares) = rank < 0 ? (~rank, _owners.Count + 1) : (rank, _owners.Count);
            for (int at = 0; at < _tickets.Count && _tickets[at].Due <= now && chosen.Count < count; at++)
            {
                Ticket ticket = _tickets[at];
                if (ticket.Hash % shares == share)
                {
                    chosen.Add(ticket);
                }
                else if (localTime - (ticket.PassedAt ??= localTime) >= StealAfter)
                {
                    left.Add(ticket);
                }
            }
        }

        int start = random.Next(Math.Max(1, left.Count));
        chosen.AddRange(left.Skip(start).Concat(left.Take(start)).Take(count - chosen.Count));
        return chosen;
    }

    // Returns whether the key is an owner's.
    private bool Apply(ReadOnlySpan<byte> key, bool isDelete)
    {
        if (key.SequenceCompareTo(_waitingStart) < 0)
        {
            return QueueKeys.Parse(key) is { Kind: QueueKeyKind.Owner, Id: var name } && ApplyOwner(name, isDelete);
        }

        if (_horizon is not null && key.SequenceCompareTo(_horizon) >= 0)
        {
            return false;
        }

        int index = IndexOf(key);
        if (index >= 0)
        {
            _tickets.RemoveAt(index);
        }

        if (!isDelete && QueueKeys.Parse(key) is { Kind: QueueKeyKind.Waiting } marker)
        {
            _tickets.Insert(index < 0 ? ~index : index, new(key.ToArray(), marker.Id, marker.Due));
        }

        if (_tickets.Count > Capacity)
        {
            _horizon = _tickets[^1].Key;
            _tickets.RemoveAt(Capacity);
        }

        return false;
    }

    private bool ApplyOwner(string name, bool isDelete)
    {
        int index = _owners.BinarySearch(name, StringComparer.Ordinal);
        if (isDelete && index >= 0)
        {
            _owners.RemoveAt(index);
        }
        else if (!isDelete && index < 0 && !ImportedMessages.IsOwner(name))
        {
            _owners.Insert(~index, name);
        }

        return true;
    }

    private int IndexOf(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _tickets.Count - 1);
        while (low <= high)
        {
            int middle = (low + high) / 2;
            int order = _tickets[middle].Key.AsSpan().SequenceCompareTo(key);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle - 1);
        }

        return ~low;
    }

    private T Locked<T>(Func<T> read)
    {
        lock (_gate)
        {
            return read();
        }
    }
}
