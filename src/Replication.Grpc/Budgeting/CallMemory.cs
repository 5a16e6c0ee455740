using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Groups.Resources;
using Replication.Grpc.Buffering;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Budgeting;

/// <summary>The memory of one HTTP call, which is released when its response has been sent. Reused for later calls.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "End releases the reservation after each call.")]
internal sealed class CallMemory(HttpContext http, ConnectionMemory connection, ResponseDrain drain)
{
    /// <summary>The HTTP server's and gRPC's state for an open call.</summary>
    private const int CallBytes = 14 << 10;

    // Clients may repeat a refused stream by themselves, so a call that can write never gets that code.
    private const int InternalError = 2, RefusedStream = 7;
    private const int MaxBackupChecks = 60;
    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ReopenPause = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private MemoryReservation? _response;
    private RequestReader? _reader;
    private IHttpResetFeature? _watched;
    private StallMeter _sending;
    private StallMeter _receiving;
    private long _fixedBytes;
    private long _startedAt;
    private bool _usesRenewalReserve;

    public RequestMemory Budget { get; private set; } = null!;

    public PortMemory Port => connection.Port;

    public string Path { get; private set; } = "";

    public MemoryUse RequestUse => IsForwarded ? MemoryUse.ForwardedRequest : MemoryUse.Request;

    public MemoryUse ResponseUse => IsForwarded ? MemoryUse.ForwardedResponse : MemoryUse.Response;

    /// <summary>Gets the reservation for the response, or for the current messages of a stream.</summary>
    public MemoryReservation Response => _response ??= new(Budget, ResponseUse);

    public bool HoldsResponse => _response is { Bytes: > 0 };

    private bool IsGrpc { get; set; }

    // The claim is not verified yet, but it only chooses among lanes.
    private bool IsForwarded => http.Request.Headers.ContainsKey(RoutingHeaders.Forwarded);

    public static CallMemory Of(ServerCallContext context) =>
        ((ICallMemoryOwner)context.GetHttpContext().Features.Get<IServiceProvidersFeature>()!).Memory;

    /// <summary>Admits a call, unless too many are open.</summary>
    public bool TryBegin(RequestCosts costs)
    {
        (Budget, Path, _startedAt) = (connection.Port.Requests, http.Request.Path.Value ?? "", Environment.TickCount64);
        IsGrpc = http.Request.ContentType?.StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase) == true;
        if (IsGrpc)
        {
            (_reader ??= new(this, costs)).Begin(http.Features);
        }

        if (Budget.Calls.UsedBytes + CallBytes <= Budget.Calls.LimitOf(CallPriority.Stream))
        {
            return TryCharge(CallBytes, CallPriority.Ordinary);
        }

        _usesRenewalReserve =
            CallTraits.IsRenewalStream(Path) && Budget.RenewalStreams.TryAdd(CallBytes, CallPriority.Essential);
        return TryCharge(CallBytes, _usesRenewalReserve ? CallPriority.Essential : CallTraits.PriorityOf(Path));
    }

    /// <summary>Refuses a call that was not admitted.</summary>
    public async Task RefuseAsync()
    {
        if (IsGrpc && MustDiscardBody())
        {
            await _reader!.DiscardAsync().ConfigureAwait(false);
        }
        else if (CallTraits.IsEtcdWatch(Path) && connection.TryAbandonStream())
        {
            // Older Go clients reopen a refused stream at once. Nothing counts this wait, so only a few streams get it.
            await Task.Delay(ReopenPause).ConfigureAwait(false);
        }

        RpcException refusal = MemoryRefusals.For(Path, MemoryRefusals.TooManyCalls());
        await MemoryRefusals.WriteAsync(http.Response, refusal, IsGrpc).ConfigureAwait(false);
    }

    /// <summary>Decides whether a refused request is read to its end first.</summary>
    /// <remarks>A response that overtakes its upload can make Kestrel close the whole connection with STREAM_CLOSED.
    /// </remarks>
    public bool MustDiscardBody() => !CallTraits.IsDuplex(Path);

    /// <summary>Adds to the fixed cost of this call.</summary>
    public bool TryCharge(long bytes, CallPriority priority)
    {
        bool fits = Budget.Calls.TryAdd(bytes, priority);
        _fixedBytes += fits ? bytes : 0;
        return fits;
    }

    /// <summary>Makes the request a fixed cost, because a stream keeps it for as long as it likes.</summary>
    public void KeepRequest()
    {
        if (_reader?.Release() is > 0 and long bytes && !TryCharge(bytes, CallPriority.Stream))
        {
            throw MemoryRefusals.TooManyCalls();
        }
    }

    /// <summary>Waits for memory until shortly before the call's deadline, or for 10 s if it has none.</summary>
    /// <exception cref="RpcException">The call is refused.</exception>
    public async Task ReserveAsync(MemoryReservation reservation, long bytes, CancellationToken token = default)
    {
        if (!reservation.TryResize(bytes))
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(
                token, http.RequestAborted, connection.Output!.Ended);
            TimeSpan? left = TimeoutOf(http.Request.Headers.GrpcTimeout.ToString())
                - TimeSpan.FromMilliseconds(Environment.TickCount64 - _startedAt);
            await reservation.WaitAsync(bytes, left ?? DefaultWait, end.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Announces the length of a response that is written in parts, so that it is timed as a whole.</summary>
    public void ExpectResponse(long bytes) => drain.ExpectedBytes = bytes;

    /// <summary>Has the call checked for stalls from now on.</summary>
    public void Watch()
    {
        lock (_lock)
        {
            if (_watched is null && _fixedBytes > 0 && http.Features.Get<IHttpResetFeature>() is { } stream)
            {
                (_watched, _sending, _receiving) = (stream, default, default);
                connection.Port.Watch(this);
            }
        }
    }

    /// <summary>Measures the client's progress, and resets a stalled stream if memory is short.</summary>
    public bool EndIfStalled(bool isShort, bool othersWait)
    {
        // The lock keeps the stream from being reused for another call.
        lock (_lock)
        {
            if (_watched is null)
            {
                return false;
            }

            (long sent, long unsent) = drain.Progress;
            (long received, long awaited) = _reader?.Progress ?? default;
            int checks = Math.Max(
                _sending.Check(sent, unsent < ConnectionMemory.BlockBytes ? 0 : unsent, othersWait),
                _receiving.Check(received, awaited, othersWait));

            // Otherwise each of a client's many stalled streams would take a full turn.
            int allowed = CallTraits.IsBackup(Path) ? MaxBackupChecks
                : connection.Stalled.IsWithin(3 * PortMemory.CheckInterval) ? 1
                : StallMeter.MaxChecks;
            bool isOverdue = (_sending.IsOverdue || _receiving.IsOverdue) && !CallTraits.IsBackup(Path);
            if (!isShort || (checks < allowed && !isOverdue))
            {
                return false;
            }

            connection.Stalled.Record();
            _watched.Reset(CallTraits.IsResumable(Path) ? RefusedStream : InternalError);
            return true;
        }
    }

    /// <summary>Releases the request. Its handler has returned.</summary>
    public void EndRequest() => _reader = _reader?.TryReuse() == true ? _reader : null;

    public void End()
    {
        if (_watched is not null)
        {
            lock (_lock)
            {
                _watched = null;
                connection.Port.Forget(this);
            }
        }

        if (_usesRenewalReserve)
        {
            _usesRenewalReserve = false;
            Budget.RenewalStreams.Remove(CallBytes);
        }

        EndRequest();
        _response?.Dispose();
        Budget.Calls.Remove(_fixedBytes);
        (_response, _fixedBytes) = (null, 0);
    }

    private static TimeSpan? TimeoutOf(string header) =>
        header.Length is < 2 or > 9
        || !int.TryParse(header.AsSpan(..^1), NumberStyles.None, CultureInfo.InvariantCulture, out int count)
            ? null
            : header[^1] switch
            {
                'H' => TimeSpan.FromHours(count),
                'M' => TimeSpan.FromMinutes(count),
                'S' => TimeSpan.FromSeconds(count),
                'm' => TimeSpan.FromMilliseconds(count),
                'u' => TimeSpan.FromMicroseconds(count),
                'n' => TimeSpan.FromTicks(count / 100),
                _ => null,
            };
}
