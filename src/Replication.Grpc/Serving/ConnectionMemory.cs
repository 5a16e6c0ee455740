using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;

namespace Replication.Grpc.Serving;

/// <summary>Where the HTTP server keeps what it reads and writes for one client: in its own blocks of 4 KiB, but what
/// has come for a lone call in one piece.</summary>
/// <remarks>The server hands bytes on to its parser block by block. Large blocks for each of many calls would not stay
/// in the processor's caches.</remarks>
/// <param name="blocks">The server's own; not disposed by this.</param>
/// <param name="bytesInHand">Tells how many bytes of a lone call are being handled.</param>
internal sealed class ConnectionMemory(MemoryPool<byte> blocks, Func<int> bytesInHand)
    : MemoryPool<byte>, IMemoryPoolFeature
{
    /// <inheritdoc/>
    public MemoryPool<byte> MemoryPool => this;

    /// <inheritdoc/>
    public override int MaxBufferSize => blocks.MaxBufferSize;

    /// <inheritdoc/>
    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) =>
        bytesInHand() is int bytes && bytes > blocks.MaxBufferSize
            ? Shared.Rent(Math.Max(minBufferSize, bytes)) : blocks.Rent(minBufferSize);

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        // What it rents belongs to the server, or to the whole process.
    }
}
