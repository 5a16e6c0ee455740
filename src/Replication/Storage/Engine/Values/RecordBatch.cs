using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>Versions that the next checkpoint writes to the value log, in the order in which they were
/// applied.</summary>
/// <remarks>
/// The owner fills it; once handed over it is the worker's. In blocks: one array of all would be copied again and again
/// as it grows, and its memory taken from the system and given back with each checkpoint.
/// </remarks>
internal sealed class RecordBatch(int number)
{
    private const int FirstLength = 64;
    private const int BlockLength = VersionBlocks.Length;

    // The first one grows; those behind it never do.
    private readonly List<KeyVersion?[]> _blocks = [new KeyVersion?[FirstLength]];

    /// <summary>Gets its number; batches follow each other.</summary>
    public int Number { get; } = number;

    /// <summary>Gets the bytes of records that it will add to the log.</summary>
    public long RecordBytes { get; private set; }

    /// <summary>Gets the part of them that is still needed.</summary>
    public long LiveBytes { get; private set; }

    /// <summary>Gets the memory that its values hold.</summary>
    public long ValueBytes { get; private set; }

    /// <summary>Gets the memory that its versions hold, with their keys and values.</summary>
    public long MemoryBytes { get; private set; }

    /// <summary>Gets how many records it will add to the log.</summary>
    public int Records { get; private set; }

    /// <summary>Gets how many versions came.</summary>
    public int Count { get; private set; }

    /// <summary>Gets a version; null if it died before it was written.</summary>
    public KeyVersion? this[int at] => Slot(at);

    public void Add(KeyVersion version)
    {
        if (Count == ((_blocks.Count - 1) * BlockLength) + _blocks[^1].Length)
        {
            Grow();
        }

        version.Batch = Number;
        version.Address = Count;
        Slot(Count++) = version;
        int bytes = ValueRecord.SizeOf(version);
        RecordBytes += bytes;
        LiveBytes += bytes;
        ValueBytes += version.ValueMemoryBytes;
        MemoryBytes += MemoryOf(version);
        Records++;
    }

    /// <summary>A version of this batch died before it was handed over.</summary>
    /// <remarks>Its value need not be written. A tombstone must be: an older value of the key may lie in the
    /// log.</remarks>
    /// <returns>Whether the batch doesn't hold it any more.</returns>
    public bool TryDrop(KeyVersion version)
    {
        int bytes = ValueRecord.SizeOf(version);
        LiveBytes -= bytes;
        if (version.IsTombstone)
        {
            return false;
        }

        Slot((int)version.Address) = null;
        RecordBytes -= bytes;
        ValueBytes -= version.ValueMemoryBytes;
        MemoryBytes -= MemoryOf(version);
        Records--;
        return true;
    }

    /// <summary>Lets go of its versions, once they are written; its figures stay.</summary>
    public void Release()
    {
        _blocks.ForEach(VersionBlocks.Return);
        _blocks.Clear();
    }

    private static int MemoryOf(KeyVersion version) =>
        VersionTree.ObjectBytesPerKey + version.KeyBytes + version.ValueMemoryBytes;

    private ref KeyVersion? Slot(int at) => ref _blocks[at / BlockLength][at % BlockLength];

    private void Grow()
    {
        KeyVersion?[] last = _blocks[^1];
        if (last.Length == BlockLength)
        {
            _blocks.Add(VersionBlocks.Rent(BlockLength));
            return;
        }

        Array.Resize(ref last, last.Length * 2);
        _blocks[^1] = last;
    }
}
