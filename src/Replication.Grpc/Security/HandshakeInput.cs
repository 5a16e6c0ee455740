using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace Replication.Grpc.Security;

/// <summary>Does for the accepting side what <see cref="HandshakeStream"/> does for the dialing side.</summary>
internal sealed class HandshakeInput(IDuplexPipe transport) : PipeReader, IDuplexPipe
{
    private readonly PipeReader _inner = transport.Input;
    private bool _isEstablished;

    public PipeReader Input => this;

    public PipeWriter Output { get; } = transport.Output;

    /// <summary>The connection middleware that goes before TLS.</summary>
    public static ConnectionDelegate Begin(ConnectionDelegate next) => connection =>
    {
        HandshakeInput input = new(connection.Transport);
        connection.Transport = input;
        connection.Features.Set(input);
        return next(connection);
    };

    /// <summary>The connection middleware that goes after TLS.</summary>
    public static ConnectionDelegate End(ConnectionDelegate next) => connection =>
    {
        connection.Features.GetRequiredFeature<HandshakeInput>()._isEstablished = true;
        return next(connection);
    };

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = _inner.ReadAsync(cancellationToken);
        return _isEstablished ? read : HandshakeStream.ResumeOnPoolAsync(read);
    }

    public override bool TryRead(out ReadResult result) => _inner.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => _inner.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _inner.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _inner.Complete(exception);
}
