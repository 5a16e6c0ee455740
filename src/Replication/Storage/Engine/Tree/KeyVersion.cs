using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Storage.Engine.Tree;

/// <summary>One version of one key: a value or a tombstone, and where it lies in the value log.</summary>
/// <remarks>
/// Shared by every root that holds it. Content never changes while anybody may see it; what changes is where the value
/// can be read (memory, or an address), and the owner's marks. Other threads read only <see cref="Key"/>, the content
/// and, under a gate, <see cref="Older"/>; the checkpoint's worker notes where its record lies.
/// Once nobody sees it, <see cref="VersionPool"/> makes another version of it.
/// </remarks>
internal sealed class KeyVersion
{
    /// <summary>About the bytes that the object itself takes.</summary>
    public const int ObjectBytes = 128;

    /// <summary>The bytes that an array takes besides its elements.</summary>
    public const int ArrayHeaderBytes = 24;

    private readonly int _offset;
    private byte[]? _value;
    private long _address;
    private volatile bool _isShared;

    /// <summary>Creates a version that is not in the value log yet.</summary>
    /// <param name="key">The key; shared with the tree.</param>
    /// <param name="value">The value, in bytes that never change; without an array for a tombstone.</param>
    /// <param name="index">Index of the entry that wrote it.</param>
    /// <param name="timestamp">Log time of that entry.</param>
    public KeyVersion(byte[] key, ArraySegment<byte> value, LogIndex index, HybridTimestamp timestamp)
        : this(key, value.Array is null ? -1 : value.Count, index, timestamp)
    {
        _value = value.Array;
        _offset = value.Offset;
        IsCounted = value.Array is not null;
        _isShared = true;
    }

    /// <summary>Creates a version whose value is only in the value log.</summary>
    /// <param name="key">The key; shared with the tree.</param>
    /// <param name="valueBytes">Length of the value; below 0 for a tombstone.</param>
    /// <param name="index">Index of the entry that wrote it.</param>
    /// <param name="timestamp">Log time of that entry.</param>
    public KeyVersion(byte[] key, int valueBytes, LogIndex index, HybridTimestamp timestamp)
    {
        (Key, KeyBytes) = (key, key.Length);
        ValueLength = valueBytes;
        Index = index;
        Timestamp = timestamp;
    }

    /// <summary>Creates a version without content or memory, for <see cref="Take"/> and <see cref="Write"/>.</summary>
    public KeyVersion() => Key = [];

    public byte[] Key { get; private set; }

    /// <summary>Gets the length of the key, without a look at it.</summary>
    public int KeyBytes { get; private set; }

    public LogIndex Index { get; private set; }

    public HybridTimestamp Timestamp { get; private set; }

    public KeySpace Space { get; set; }

    public KeyRevisions Revisions { get; set; }

    public bool IsTombstone => ValueLength < 0;

    /// <summary>Gets the bytes of the value; 0 for a tombstone.</summary>
    public int ValueBytes => Math.Max(ValueLength, 0);

    /// <summary>Gets the heap size of the array that holds the value; valid while <see cref="IsCounted"/>.</summary>
    public int ValueMemoryBytes => IsTombstone
        ? 0
        : ArrayHeaderBytes + (VersionPool.PooledLengthOf(ValueLength) ?? _value!.Length);

    /// <summary>Gets or sets the version before this one, while a read at a timestamp of the window may need
    /// it.</summary>
    public KeyVersion? Older { get; set; }

    /// <summary>Gets or sets the batch that carries it to the value log.</summary>
    public int Batch { get; set; }

    /// <summary>Gets or sets whether the key has a newer version.</summary>
    public bool IsSuperseded { get; set; }

    /// <summary>Gets or sets whether no read that starts from now on can need it.</summary>
    public bool IsDead { get; set; }

    /// <summary>Gets or sets the address in the value log; before it has one, its place in its batch.</summary>
    public long Address
    {
        get => Volatile.Read(ref _address);
        set => Volatile.Write(ref _address, value);
    }

    /// <summary>Gets or sets its place among those in the value log; it counts once the record is durable.</summary>
    public long Place { get; set; }

    /// <summary>Gets or sets the record bytes before its record: in its chunk while it is listed, and in the whole
    /// log otherwise.</summary>
    public long BytesBefore { get; set; }

    /// <summary>Gets or sets whether it is durable and live, but neither in a chunk nor being copied.</summary>
    public bool IsUnlisted { get; set; }

    /// <summary>Gets or sets whether its record is being copied forward.</summary>
    public bool IsMoving { get; set; }

    /// <summary>Gets or sets whether the owner has the value in its account of what is in memory.</summary>
    public bool IsCounted { get; set; }

    /// <summary>Gets whether the value is in memory; false for a tombstone.</summary>
    public bool IsCached => Volatile.Read(ref _value) is not null;

    /// <summary>Gets whether others may hold on to it, or to its value, for as long as they like, whatever snapshots
    /// are open: then nothing is made of it again.</summary>
    public bool IsShared => _isShared;

    private int ValueLength { get; set; }

    /// <summary>Gives it the memory where its values will lie; while nobody sees it.</summary>
    public void Take(byte[] memory) => _value = memory;

    /// <summary>Gives it its content; while nobody sees it.</summary>
    /// <param name="key">The key; shared with the tree.</param>
    /// <param name="value">The value; copied.</param>
    /// <param name="index">Index of the entry that wrote it.</param>
    /// <param name="timestamp">Log time of that entry.</param>
    public void Write(byte[] key, ReadOnlySpan<byte> value, LogIndex index, HybridTimestamp timestamp)
    {
        value.CopyTo(_value);
        ValueLength = value.Length;
        (Key, KeyBytes, Index, Timestamp) = (key, key.Length, index, timestamp);
        (IsSuperseded, IsDead, IsCounted) = (false, false, true);
    }

    /// <summary>Lets go of all but the memory of its value; once nobody sees it.</summary>
    public void Vacate()
    {
        Key = [];
        Older = null;
    }

    /// <summary>Has <see cref="IsShared"/> set, for good.</summary>
    public void Share() => _isShared = true;

    /// <summary>Gets the value while it is in memory, for the worker who was handed this version.</summary>
    /// <param name="value">The value; its bytes may change once the worker is done.</param>
    /// <returns>False for a tombstone, and for a value that must be read from the log.</returns>
    public bool TryGetCached(out ReadOnlyMemory<byte> value)
    {
        byte[]? cached = Volatile.Read(ref _value);
        value = cached is null ? default : cached.AsMemory(_offset, ValueLength);
        return cached is not null;
    }

    /// <summary>Reads the value while it is in memory; from any thread.</summary>
    /// <param name="value">The value, in bytes that never change.</param>
    /// <returns>False for a tombstone, and for a value that must be read from the log.</returns>
    public bool TryRead(out ReadOnlyMemory<byte> value)
    {
        if (Volatile.Read(ref _value) is not { } cached)
        {
            value = default;
            return false;
        }

        value = cached.AsMemory(_offset, ValueLength);
        value = IsShared ? value : value.ToArray();

        // Memory that was given up meanwhile may have got another value; it never comes back to a version that is seen.
        Volatile.ReadBarrier();
        return ReferenceEquals(cached, Volatile.Read(ref _value));
    }

    /// <summary>Lets go of the value in memory; only once it is durable at its address.</summary>
    /// <returns>The memory, if other values may be written into it as far as readers are concerned.</returns>
    public byte[]? Evict()
    {
        byte[]? memory = IsShared ? null : _value;
        Volatile.Write(ref _value, null);

        // Whoever sees other bytes there sees this too.
        Volatile.WriteBarrier();
        return memory;
    }

    /// <summary>Has the processor fetch the value, if that is in memory.</summary>
    public void FetchValue() => Prefetch.Bytes(_value, ValueLength);

    /// <summary>Finds the version that was current at a moment of log time.</summary>
    /// <returns>Null if the key had none.</returns>
    public KeyVersion? At(HybridTimestamp timestamp)
    {
        KeyVersion? version = this;
        while (version is not null && version.Timestamp > timestamp)
        {
            version = version.Older;
        }

        return version;
    }
}
