using System.Net;
using System.Net.Http.Headers;
using Grpc.Core;

namespace Replication.Grpc.Calls;

/// <summary>Observes the HTTP exchange of one call. A gRPC status alone does not show whether the request was sent, or
/// which side produced the status.</summary>
internal sealed class CallAttempt
{
    private const string StatusHeader = "grpc-status";
    private const int RefusedStream = 7;
    private const int Withdrawn = int.MinValue;
    private static readonly AsyncLocal<CallAttempt?> Ambient = new();

    private readonly bool _isUnary;
    private int _sends;
    private int _completeSends;

    private CallAttempt(bool isUnary) => _isUnary = isUnary;

    /// <summary>Gets the attempt of this async flow. Generated stubs cannot pass state to the HTTP handler.</summary>
    public static CallAttempt? Current => Ambient.Value;

    public HttpResponseMessage? Response { get; set; }

    /// <summary>Gets or sets the traffic of the connection that the call uses.</summary>
    public ChannelTraffic? Traffic { get; set; }

    /// <summary>Gets whether the request is large, and so counts as sent only with its last byte.</summary>
    public bool IsUpload => Confirm is not null;

    /// <summary>Gets the size of a large request, once it is sent.</summary>
    public long UploadedBytes { get; private set; }

    /// <summary>Gets whether the request or the response is on its way, so that a resend would only lose time.
    /// </summary>
    public bool MakesProgress => Traffic is { } traffic
        && ((IsUpload && traffic.IsUploadAlive) || (Response is not null && traffic.IsReceiving));

    /// <summary>Gets the timeout to tell the server, if the client may wait longer. A gRPC deadline would end the call
    /// on both sides.</summary>
    public TimeSpan? ServerTimeout { get; private init; }

    /// <summary>Gets what is called whenever a part of a large response arrives.</summary>
    public Action? Receiving { get; private init; }

    private Action<ChannelTraffic>? Confirm { get; init; }

    /// <summary>Gets whether a connection refused the request unprocessed, and it went to another one.</summary>
    public bool WasResent => Volatile.Read(ref _sends) > 1;

    /// <summary>Gets whether the response headers show that no messages will follow.</summary>
    public bool IsRefused => Response is { } response
        && (!IsGrpc(response) || response.Headers.NonValidated.Contains(StatusHeader));

    /// <summary>Observes the call that the calling async method starts next.</summary>
    public static CallAttempt Begin(bool isUnary, Action? receiving = null) =>
        Ambient.Value = new CallAttempt(isUnary) { Receiving = receiving };

    /// <summary>Observes the unary call that the calling async method starts next.</summary>
    /// <param name="limits">Its times.</param>
    /// <param name="confirm">Asks the node to confirm what was sent so far; null for a small request.</param>
    public static CallAttempt Begin(CallLimits limits, Action<ChannelTraffic>? confirm) => Ambient.Value = new(true)
    {
        Confirm = confirm,
        ServerTimeout = limits.MaxTime > limits.Timeout ? (limits.IsUpload ? limits.MaxTime : limits.Timeout) : null,
    };

    /// <summary>Wraps the request body, to learn when a connection takes it.</summary>
    public HttpContent Track(HttpContent body) =>
        new TrackedContent(this, body) { Headers = { ContentType = body.Headers.ContentType } };

    /// <summary>Classifies a failure. If the request has not been sent yet, it never will be.</summary>
    /// <param name="error">What the call threw.</param>
    /// <param name="hasTimedOut">Whether the client cancelled the call because its time was up.</param>
    public CallException Fail(Exception error, bool hasTimedOut = false)
    {
        bool isUnsent = Interlocked.CompareExchange(ref _sends, Withdrawn, 0) <= 0;
        bool isCutShort = IsUpload && Interlocked.CompareExchange(ref _completeSends, Withdrawn, 0) <= 0 && !isUnsent;
        if (Response?.StatusCode == HttpStatusCode.RequestEntityTooLarge)
        {
            // The node never sees the end of such a request, so it does not execute it.
            const string Detail =
                "A proxy refused the request as too large (HTTP 413). Raise its limit: client_max_body_size in nginx.";
            return new CallException(StatusCode.ResourceExhausted, Detail) { IsFromServer = true };
        }

        if (error is RpcException rpc && IsFromServer(rpc.StatusCode))
        {
            return new CallException(rpc.Status, rpc.Trailers) { IsFromServer = true };
        }

        Status status = (error as RpcException)?.Status ?? new Status(StatusCode.Unavailable, error.Message, error);
        Exception? cause = status.DebugException?.GetBaseException();
        isUnsent |= cause is HttpProtocolException { ErrorCode: RefusedStream }
                or HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError }
            || (status.DebugException as HttpRequestException)?.HttpRequestError is HttpRequestError.ConnectionError
                or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError;
        if (hasTimedOut || status.StatusCode == StatusCode.DeadlineExceeded)
        {
            status = new Status(StatusCode.DeadlineExceeded, "The deadline of the call has passed.");
        }
        else if (cause is not (null or HttpProtocolException))
        {
            string summary = isUnsent ? "No connection" : "The connection broke";
            status = new Status(StatusCode.Unavailable, $"{summary}: {cause.Message}", status.DebugException);
        }

        return new CallException(status) { WasNeverSent = isUnsent || isCutShort, WasUnderWay = isCutShort };
    }

    private static bool IsGrpc(HttpResponseMessage response) => response.StatusCode == HttpStatusCode.OK
        && response.Content.Headers.ContentType?.MediaType is { } type
        && type.StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase);

    // The client itself reports RESOURCE_EXHAUSTED for an oversized response, although the write was executed.
    private bool IsFromServer(StatusCode code) => IsRefused
        || (Response is { } response
            && response.TrailingHeaders.NonValidated.TryGetValues(StatusHeader, out HeaderStringValues sent)
            && sent.ToString() == code.ToString("D"));

    private sealed class TrackedContent(CallAttempt attempt, HttpContent body) : HttpContent
    {
        private Task _sending = Task.CompletedTask;

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            _sending = SendAsync(stream, attempt._isUnary ? _sending : Task.CompletedTask);

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }

        private async Task SendAsync(Stream stream, Task previous)
        {
            CountUnlessWithdrawn(ref attempt._sends);

            // A resent message shares its serialization buffer with the refused send.
            await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (attempt.IsUpload ? UploadAsync(stream) : body.CopyToAsync(stream)).ConfigureAwait(false);
        }

        private async Task UploadAsync(Stream stream)
        {
            using UploadStream upload = new(stream, attempt.Traffic!, attempt.Confirm!);
            await body.CopyToAsync(upload).ConfigureAwait(false);
            attempt.UploadedBytes = upload.Bytes;
            CountUnlessWithdrawn(ref attempt._completeSends);
            await upload.ReleaseAsync(CancellationToken.None).ConfigureAwait(false);
        }

        private static void CountUnlessWithdrawn(ref int sends)
        {
            if (Interlocked.Increment(ref sends) < 0)
            {
                throw new IOException("The call ended before its request was sent.");
            }
        }
    }
}
