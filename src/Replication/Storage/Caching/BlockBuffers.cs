using System.Buffers;

namespace Replication.Storage.Caching;

/// <summary>Lends the buffers in which blocks are read and written. Thread-safe.</summary>
/// <remarks>The shared pool keeps a buffer of each size for every thread, which is too much for large values on
/// hundreds of workers.</remarks>
internal static class BlockBuffers
{
    private const int MaxSharedBytes = 32 << 10;

    private static readonly ArrayPool<byte> Large = ArrayPool<byte>.Create(2 << 20, maxArraysPerBucket: 4);

    public static byte[] Rent(int bytes) => PoolOf(bytes).Rent(bytes);

    public static void Return(byte[] buffer) => PoolOf(buffer.Length).Return(buffer);

    private static ArrayPool<byte> PoolOf(int bytes) => bytes <= MaxSharedBytes ? ArrayPool<byte>.Shared : Large;
}
