namespace Replication.Storage.Caching;

/// <summary>The bytes of a block, valid until disposal. It may hold a lock of the cache, so dispose it before reading
/// another block.</summary>
internal readonly ref struct BlockLease(ReadOnlySpan<byte> bytes, Lock? held, byte[]? rented)
{
    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>Gets whether the block was not available without reading the disk.</summary>
    public bool IsMissing => held is null && rented is null;

    public static BlockLease OfRented(byte[] rented, int length) => new(rented.AsSpan(0, length), null, rented);

    public void Dispose()
    {
        held?.Exit();
        if (rented is not null)
        {
            BlockBuffers.Return(rented);
        }
    }
}
