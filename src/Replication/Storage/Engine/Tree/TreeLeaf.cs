namespace Replication.Storage.Engine.Tree;

/// <summary>Keys in order, each with its newest version: as objects, or packed into the leaf's byte array.</summary>
/// <remarks>Copies of a leaf share that array. Only the newest copy appends to it and no entry is overwritten, so
/// readers of older copies are safe.</remarks>
internal sealed class TreeLeaf : TreeNode
{
    // A new array is larger than its entries by this share, for the next ones.
    private const int SpareShare = 8;

    private const int StackKeyBytesMax = 160;

    // Null for a packed key, whose entry is at the offset of the same index.
    private Slots<TreeKey?> _keys;
    private Slots<int> _offsets;
    private byte[] _packed = [];
    private int _packedBytes;

    /// <summary>Creates an empty leaf.</summary>
    public TreeLeaf(long batch)
        : base(batch)
    {
    }

    /// <summary>Gets the length of the array that holds the packed keys.</summary>
    public int PackedCapacity => _packed.Length;

    /// <summary>Gets or sets the key at an index, null if it is packed; set by the owning batch only, to one of the
    /// same bytes.</summary>
    public TreeKey? this[int index]
    {
        get => _keys[index];
        set => _keys[index] = value;
    }

    /// <inheritdoc/>
    public override ArraySegment<byte> KeyAt(int index) =>
        _keys[index] is { } key ? key.Bytes : PackedVersion.KeyAt(_packed, _offsets[index]);

    /// <summary>Gets the newest version of a key. For a packed key, each call creates a new object.</summary>
    public KeyVersion NewestAt(int index) =>
        _keys[index] is { } key ? key.Newest! : PackedVersion.Read(_packed, _offsets[index]);

    /// <inheritdoc/>
    public override long OldestAddressAt(int index) =>
        _keys[index] is null ? PackedVersion.AddressAt(_packed, _offsets[index]) : NoAddress;

    /// <summary>Finds a key.</summary>
    /// <returns>Its index, or the complement of where it would be.</returns>
    public int IndexOf(ReadOnlySpan<byte> key) => Search(key);

    /// <summary>Makes room for a key and puts it there.</summary>
    public void Insert(int index, TreeKey key)
    {
        Open(index);
        _keys[index] = key;
        KeyInserted(index, key.Bytes);
    }

    /// <summary>Stores a version as the packed entry of its key.</summary>
    /// <param name="index">The result of <see cref="IndexOf"/> for the key, which is inserted if it is new.</param>
    /// <param name="version">The version.</param>
    public void Pack(int index, KeyVersion version)
    {
        Span<byte> entry = version.KeyBytes <= StackKeyBytesMax
            ? stackalloc byte[StackKeyBytesMax + PackedVersion.MaxOverheadBytes]
            : new byte[version.KeyBytes + PackedVersion.MaxOverheadBytes];
        entry = entry[..PackedVersion.Write(version, entry)];
        if (entry.Length > _packed.Length - _packedBytes)
        {
            int bytes = entry.Length + EntryBytes(0);
            Repack(bytes + (bytes / SpareShare));
        }

        int at = index < 0 ? ~index : index;
        if (index < 0)
        {
            Open(at);
        }

        _keys[at] = null;
        _offsets[at] = Store(entry);
        if (index < 0)
        {
            KeyInserted(at, version.Key);
        }

        RenewPrefix();
    }

    /// <summary>Removes a key.</summary>
    public void RemoveAt(int index)
    {
        _offsets[(index + 1)..Count].CopyTo(_offsets[index..]);
        _keys[(index + 1)..Count--].CopyTo(_keys[index..]);
        _keys[Count] = null;
        KeyRemoved(index);
        if (_packed.Length > 0 && EntryBytes(0) is int bytes && bytes < _packed.Length / 2)
        {
            Repack(bytes);
            KeysChanged(Count);
        }
    }

    /// <inheritdoc/>
    public override TreeNode Split(int at, out byte[] bound)
    {
        bound = _keys[at]?.Bytes ?? [.. KeyAt(at)];
        TreeLeaf right = new(Batch);
        right.Add(this, at);
        _keys[at..Count].Clear();
        Count = at;
        Repack(EntryBytes(0));
        KeysChanged(Count);
        FindOldestAddress();
        return right;
    }

    /// <inheritdoc/>
    public override void Append(TreeNode right, byte[] bound) => Add((TreeLeaf)right, 0);

    /// <inheritdoc/>
    public override void CopyFrom(TreeNode original, long batch)
    {
        base.CopyFrom(original, batch);
        var leaf = (TreeLeaf)original;
        _keys = leaf._keys;
        _offsets = leaf._offsets;
        (_packed, _packedBytes) = (leaf._packed, leaf._packedBytes);
    }

    /// <inheritdoc/>
    public override void Vacate()
    {
        base.Vacate();
        _keys = default;
        (_packed, _packedBytes) = ([], 0);
    }

    private void Open(int index)
    {
        _offsets[index..Count].CopyTo(_offsets[(index + 1)..]);
        _keys[index..Count++].CopyTo(_keys[(index + 1)..]);
    }

    private void Add(TreeLeaf source, int first)
    {
        Repack(EntryBytes(0) + source.EntryBytes(first));
        for (int index = first; index < source.Count; index++, Count++)
        {
            _keys[Count] = source._keys[index];
            _offsets[Count] = Store(source.EntryAt(index));
        }

        KeysChanged(Count);
        FindOldestAddress();
    }

    private ReadOnlySpan<byte> EntryAt(int index) =>
        _keys[index] is null ? PackedVersion.EntryAt(_packed, _offsets[index]) : [];

    private int EntryBytes(int first)
    {
        int bytes = 0;
        for (int index = first; index < Count; index++)
        {
            bytes += EntryAt(index).Length;
        }

        return bytes;
    }

    // Moves the entries that are still in use to a new array.
    private void Repack(int capacity)
    {
        byte[] before = _packed;
        (_packed, _packedBytes) = (capacity == 0 ? [] : new byte[capacity], 0);
        for (int index = 0; index < Count; index++)
        {
            if (_keys[index] is null)
            {
                _offsets[index] = Store(PackedVersion.EntryAt(before, _offsets[index]));
            }
        }
    }

    private int Store(ReadOnlySpan<byte> entry)
    {
        entry.CopyTo(_packed.AsSpan(_packedBytes));
        _packedBytes += entry.Length;
        return _packedBytes - entry.Length;
    }
}
