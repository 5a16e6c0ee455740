using Replication.Primitives;

namespace Replication.Storage.Manifests;

/// <summary>The pooled entries that hold the values of one generation of memtables. Each pin under which those can be
/// read is a user, and the last one releases the entries.</summary>
/// <remarks>The engine's owner adds entries while it has such a pin. The other members are thread-safe.</remarks>
internal sealed class LentEntries
{
    private readonly List<ReadOnlyMemory<byte>> _entries = [];
    private int _users;

    /// <summary>Retains an entry, unless it was the last one added.</summary>
    public void Add(ReadOnlyMemory<byte> entry)
    {
        if (_entries.Count == 0 || !_entries[^1].Equals(entry))
        {
            PooledBuffer.Retain(entry);
            _entries.Add(entry);
        }
    }

    public void Retain() => Interlocked.Increment(ref _users);

    public void Release()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            _entries.ForEach(PooledBuffer.Release);
        }
    }
}
