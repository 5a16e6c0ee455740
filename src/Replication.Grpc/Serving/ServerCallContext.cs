using System.Security.Cryptography.X509Certificates;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>What a handler knows of the call that it answers. Void after the handler has returned.</summary>
internal sealed class ServerCallContext
{
    private readonly ServerSettings _settings;
    private CallTokens? _tokens;
    private Metadata? _requestHeaders;
    private Metadata? _responseTrailers;

    /// <summary>Begins a call that arrives now; <see cref="End"/> must follow.</summary>
    /// <param name="stream">Its stream.</param>
    /// <param name="timeout">The time that the caller gave; null for any.</param>
    /// <param name="settings">Those of the server.</param>
    public ServerCallContext(ServedStream stream, TimeSpan? timeout, ServerSettings settings)
    {
        Stream = stream;
        _settings = settings;
        Timeout = timeout;
        if (timeout is not null)
        {
            _tokens = Watch();
        }

        stream.Connection.CallBegins();
    }

    /// <summary>Gets the stream, for the method that calls the handler.</summary>
    public ServedStream Stream { get; }

    public int MessageBytesMax => _settings.MessageBytesMax;

    /// <summary>Gets a token that fires when the caller went away, its deadline passed, or the server stops.</summary>
    public CancellationToken CancellationToken => (_tokens ??= Watch()).Token;

    /// <summary>Gets a token for work that ends soon by itself: it fires when the deadline passed, the connection ended
    /// or the server stops, but need not when the caller gave up this one call.</summary>
    public CancellationToken ShortWorkToken => _tokens?.Token ?? Stream.Connection.Ended;

    /// <summary>
    /// Gets the time that the caller gave, counted from the arrival of the request; null without a deadline.
    /// </summary>
    public TimeSpan? Timeout { get; }

    /// <summary>Gets the caller's certificate, checked at the handshake; null if it showed none.</summary>
    public X509Certificate2? ClientCertificate => Stream.ClientCertificate;

    /// <summary>Gets metadata to send with the status.</summary>
    public Metadata ResponseTrailers => _responseTrailers ??= new Metadata();

    /// <summary>Gets the caller's metadata.</summary>
    public Metadata RequestHeaders => _requestHeaders ??= ReadHeaders();

    /// <summary>Writes the status, and ends the call.</summary>
    /// <param name="failure">What was thrown; null if it went well.</param>
    public void End(Exception? failure)
    {
        try
        {
            if (failure is null)
            {
                Stream.Succeed(_responseTrailers);
            }
            else
            {
                Stream.Fail(StatusOf(failure), (failure as RpcException)?.Trailers);
            }
        }
        finally
        {
            _tokens?.Dispose();
            Stream.Connection.CallEnds();
        }
    }

    private Status StatusOf(Exception failure)
    {
        if (failure is RpcException told)
        {
            return told.Status;
        }

        if (_tokens is { IsDeadlinePassed: true })
        {
            _settings.Logger.CallPassedItsDeadline(Stream.Request.Path, failure.Message);
            return new Status(StatusCode.DeadlineExceeded, "The deadline of the call has passed.");
        }

        if (Stream.Aborted.IsCancellationRequested || ComesOfHangUp(failure))
        {
            // Nobody is left to read a status.
            return new Status(StatusCode.Cancelled, "The caller went away.");
        }

        if (failure is OperationCanceledException && _settings.Stopping.IsCancellationRequested)
        {
            return new Status(StatusCode.Unavailable, "The server is stopping.");
        }

        // The top of the call: a handler's bug ends its call, not the server.
        _settings.Logger.HandlerFailed(Stream.Request.Path, failure);
        return new Status(StatusCode.Unknown, "The handler failed.");
    }

    // The server breaks a read, and ends the connection, before it tells the call that it is aborted.
    private bool ComesOfHangUp(Exception failure) => failure switch
    {
        IOException => Stream.IsInputBroken(),
        OperationCanceledException =>
            Stream.Connection.Ended.IsCancellationRequested && !_settings.Stopping.IsCancellationRequested,
        _ => false,
    };

    private CallTokens Watch() => new(Timeout, _settings.Time, Stream.Aborted, _settings.Stopping);

    private Metadata ReadHeaders()
    {
        Metadata metadata = new();
        foreach ((string name, Microsoft.Extensions.Primitives.StringValues values) in Stream.Request.Headers)
        {
            if (GrpcHeaders.IsReserved(name))
            {
                continue;
            }

            foreach (string? value in values)
            {
                metadata.AddReceived(name, value ?? "");
            }
        }

        return metadata;
    }
}
