using System.Net.Security;

namespace Replication.Grpc.Security;

/// <summary>Moves the dialing side's TLS handshake to the thread pool, and passes later traffic through.</summary>
/// <remarks>With inline socket completions, signatures and certificate checks would otherwise run on a thread that
/// also receives heartbeats.</remarks>
internal sealed class HandshakeStream(Stream inner) : Stream
{
    private bool _isEstablished;

    public override bool CanRead => inner.CanRead;

    public override bool CanWrite => inner.CanWrite;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Performs the handshake. The result owns the connection; a failure closes it.</summary>
    public static async Task<Stream> AuthenticateAsync(
        Stream connection, SslClientAuthenticationOptions options, CancellationToken cancellationToken)
    {
        HandshakeStream transport = new(connection);
        SslStream secured = new(transport);
        try
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            await secured.AuthenticateAsClientAsync(options, cancellationToken).ConfigureAwait(false);
            transport._isEstablished = true;
            return secured;
        }
        catch
        {
            await secured.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ValueTask<int> read = inner.ReadAsync(buffer, cancellationToken);
        return _isEstablished ? read : ResumeOnPoolAsync(read);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        inner.WriteAsync(buffer, cancellationToken);

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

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

    /// <summary>Completes on the thread pool, whichever thread completes the read.</summary>
    public static async ValueTask<T> ResumeOnPoolAsync<T>(ValueTask<T> read)
    {
        T result = await read.ConfigureAwait(false);
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return result;
    }
}
