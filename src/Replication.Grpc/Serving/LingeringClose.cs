using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Replication.Grpc.Buffering;

namespace Replication.Grpc.Serving;

/// <summary>Keeps a connection of a stopping server open until its client hangs up.</summary>
/// <remarks>Kestrel closes the socket right after GOAWAY. A request that is still on the wire then causes a TCP reset,
/// and the client may lose both the last responses and the GOAWAY, which tells what is safe to retry.</remarks>
internal sealed class LingeringClose(IDuplexPipe transport) : PipeReader, IDuplexPipe
{
    private readonly PipeReader _inner = transport.Input;

    public PipeReader Input => this;

    public PipeWriter Output { get; } = transport.Output;

    /// <summary>The connection middleware that goes before <see cref="GatheredOutput"/>.</summary>
    public static async Task RunAsync(
        ConnectionContext connection, ConnectionDelegate next, TimeSpan limit, CancellationToken stopping)
    {
        IDuplexPipe transport = connection.Transport;
        connection.Transport = new LingeringClose(transport);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            connection.Transport = transport;
        }

        // A client that got nothing has no reason to hang up.
        if (stopping.IsCancellationRequested && connection.Features.Get<GatheredOutput>() is { HasSent: true })
        {
            await DiscardAsync(transport.Input, limit).ConfigureAwait(false);
        }
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _inner.ReadAsync(cancellationToken);

    public override bool TryRead(out ReadResult result) => _inner.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => _inner.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _inner.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _inner.CancelPendingRead();

    public override void Complete(Exception? exception = null)
    {
        // The transport completes its reader when the connection is disposed.
    }

    private static async Task DiscardAsync(PipeReader input, TimeSpan limit)
    {
        using CancellationTokenSource timeout = new(limit);
        try
        {
            ReadResult read;
            do
            {
                read = await input.ReadAsync(timeout.Token).ConfigureAwait(false);
                input.AdvanceTo(read.Buffer.End);
            }
            while (!read.IsCompleted);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or InvalidOperationException)
        {
            // The client is gone or too slow.
        }
    }
}
