namespace Replication.Grpc.Calls;

/// <summary>An HTTP/2 connection that is established only when the server's settings arrive.</summary>
/// <remarks>A stopping server, or a TCP proxy in front of a stopped one, closes connections that it never served. That
/// then fails the connection attempt, and not a request whose outcome would be unknown.</remarks>
internal sealed class GreetingStream(Stream inner) : Stream
{
    private readonly TaskCompletionSource<bool> _greeted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _hasSentPreface;

    public override bool CanRead => inner.CanRead;

    public override bool CanWrite => inner.CanWrite;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _greeted.Task.IsCompleted
            ? inner.ReadAsync(buffer, cancellationToken)
            : ReadFirstAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        _hasSentPreface ? inner.WriteAsync(buffer, cancellationToken) : SendPrefaceAsync(buffer, cancellationToken);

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
            _greeted.TrySetResult(false);
            inner.Dispose();
        }

        base.Dispose(disposing);
    }

    // The HTTP handler gives the connection no request until this first write has completed.
    private async ValueTask SendPrefaceAsync(ReadOnlyMemory<byte> preface, CancellationToken cancellationToken)
    {
        try
        {
            await inner.WriteAsync(preface, cancellationToken).ConfigureAwait(false);
            _hasSentPreface = true;
            if (await _greeted.Task.WaitAsync(cancellationToken).ConfigureAwait(false))
            {
                return;
            }
        }
        catch (OperationCanceledException) when (_hasSentPreface)
        {
            // The connect timeout has passed. A server that is merely slow must still become usable.
            return;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The connection broke already.
        }

        throw new HttpRequestException(
            HttpRequestError.ConnectionError, "The server closed the connection without a response.");
    }

    private async ValueTask<int> ReadFirstAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        int count = 0;
        try
        {
            return count = await inner.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            // The handler waits for data with empty reads.
            if (!buffer.IsEmpty)
            {
                _greeted.TrySetResult(count > 0);
            }
        }
    }
}
