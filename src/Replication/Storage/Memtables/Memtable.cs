using System.Runtime.InteropServices;
using Replication.Storage.Tables;

namespace Replication.Storage.Memtables;

/// <summary>The rows written since a checkpoint, with all their versions. One thread writes. A reader on any thread
/// names a count of writes, and sees exactly those.</summary>
internal sealed class Memtable
{
    // A version's words: the number of its write, the key's previous version, and the length of the payload.
    private const int OlderWord = 1;
    private const int LengthWord = 2;
    private const int PayloadAt = 3 * sizeof(uint);

    private readonly Arena _versions = new();
    private volatile uint[] _puts = new uint[2];
    private int _writes;

    public KeyList Keys { get; } = new();

    public long Bytes => Keys.Bytes + _versions.Bytes + ((long)_puts.Length * sizeof(uint));

    /// <summary>Gets what scans have learned about deleted ranges while this was the newest memtable.</summary>
    public DeletedRanges Deleted => field ??= new DeletedRanges(this);

    /// <summary>Writes a row whose payload is given in two parts.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its <see cref="BloomFilter.HashOf"/>.</param>
    /// <param name="fields">The start of the payload.</param>
    /// <param name="value">The rest.</param>
    /// <param name="isNew">Whether the key is known to be absent now. If this is its first write here, a later
    /// tombstone has nothing to hide on disk.</param>
    public MemtableView Write(
        ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> fields, ReadOnlySpan<byte> value, bool isNew)
    {
        uint node = Keys.Find(key, hash);
        node = node == 0 ? Keys.Add(key, hash, isNew) : node;
        ref uint newest = ref Keys.LinkOf(node);
        uint version = _versions.Allocate(PayloadAt + fields.Length + value.Length);
        Span<byte> bytes = _versions[version];
        Span<uint> words = MemoryMarshal.Cast<byte, uint>(bytes);
        (words[0], words[OlderWord], words[LengthWord]) = ((uint)_writes, newest, (uint)(fields.Length + value.Length));
        fields.CopyTo(bytes[PayloadAt..]);
        value.CopyTo(bytes[(PayloadAt + fields.Length)..]);
        Volatile.Write(ref newest, version);
        if (_writes == _puts.Length)
        {
            uint[] larger = _puts;
            Array.Resize(ref larger, 2 * _writes);
            _puts = larger;
        }

        _puts[_writes++] = Payload.IsTombstone(fields) ? 0 : node;
        return new MemtableView(this, _writes);
    }

    /// <summary>Gets the key of a write; empty for a delete.</summary>
    public ReadOnlySpan<byte> KeyPutBy(int write) => _puts[write] is > 0 and uint node ? Keys.KeyOf(node) : default;

    /// <summary>Gets a key's payload after a count of writes; empty if it had none. The bytes never change.</summary>
    public ReadOnlyMemory<byte> PayloadOf(uint node, int writes)
    {
        uint version = Volatile.Read(ref Keys.LinkOf(node));
        while (version != 0 && _versions.Word(version, 0) >= writes)
        {
            version = _versions.Word(version, OlderWord);
        }

        return version == 0 ? default : _versions.Memory(version, PayloadAt, (int)_versions.Word(version, LengthWord));
    }
}

/// <summary>A memtable after a count of writes. The default is empty.</summary>
internal readonly record struct MemtableView(Memtable? Memtable, int Writes);
