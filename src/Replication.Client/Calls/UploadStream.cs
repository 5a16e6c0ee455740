namespace Replication.Grpc.Calls;

/// <summary>The body of a large request. It keeps back its last byte, without which no node can execute the request.
/// </summary>
/// <remarks>A tunnel or TCP proxy may take megabytes at once and pass them on slowly. So small calls are put between
/// the parts of the body. Their responses show how far it has come.</remarks>
internal sealed class UploadStream(Stream inner, ChannelTraffic traffic, Action<ChannelTraffic> confirm) : Stream
{
    private byte[] _last = [];

    /// <summary>Gets the size of the body so far.</summary>
    public long Bytes { get; private set; }

    public override bool CanRead => false;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Sends the byte that was kept back.</summary>
    public ValueTask ReleaseAsync(CancellationToken cancellationToken) =>
        _last.Length == 0 ? default : inner.WriteAsync(_last, cancellationToken);

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (buffer.IsEmpty)
        {
            return;
        }

        await ReleaseAsync(cancellationToken).ConfigureAwait(false);
        _last = buffer[^1..].ToArray();
        Bytes += buffer.Length;
        for (ReadOnlyMemory<byte> rest = buffer[..^1]; !rest.IsEmpty;)
        {
            int bytes = Math.Min(rest.Length, ChannelTraffic.ConfirmedBytes);
            await inner.WriteAsync(rest[..bytes], cancellationToken).ConfigureAwait(false);
            rest = rest[bytes..];
            if (traffic.AddUploaded(bytes))
            {
                confirm(traffic);
            }
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush() => inner.Flush();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
