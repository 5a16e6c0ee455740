using System.Runtime.CompilerServices;

namespace Replication.Grpc.Calls;

/// <summary>A connection that reports its bulk transfers. Small calls cost it an addition, and no allocation.</summary>
internal sealed class MeteredStream(Stream inner, ChannelTraffic traffic) : Stream
{
    private const int ReportedBytes = 8 << 10;

    private int _unreported;

    public override bool CanRead => inner.CanRead;

    public override bool CanWrite => inner.CanWrite;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // The HTTP handler waits for data with empty reads, so most others complete at once.
        ValueTask<int> read = inner.ReadAsync(buffer, cancellationToken);
        return buffer.IsEmpty ? read : read.IsCompletedSuccessfully ? new(Count(read.Result)) : CountAsync(read);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // A write that completes at once may only have filled a buffer. One that waited shows that the peer took data.
        ValueTask write = inner.WriteAsync(buffer, cancellationToken);
        return write.IsCompleted ? write : ReportAsync(write);
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => inner.Write(buffer, offset, count);

    public override void Flush() => inner.Flush();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            inner.Dispose();
        }

        base.Dispose(disposing);
    }

    private int Count(int bytes)
    {
        _unreported += bytes;
        if (_unreported >= ReportedBytes)
        {
            _unreported = 0;
            traffic.Received();
        }

        return bytes;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> CountAsync(ValueTask<int> read) => Count(await read.ConfigureAwait(false));

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ReportAsync(ValueTask write)
    {
        await write.ConfigureAwait(false);
        traffic.Sent();
    }
}
