using System.Diagnostics;
using System.Diagnostics.Metrics;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Diagnostics;
using Replication.Etcd.Authentication;
using Replication.Etcd.Calls;
using Replication.Etcd.Members;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Grpc.Authorization;
using Replication.Grpc.Buffering;
using Replication.Grpc.Serving;

namespace Replication.Etcd.Serving;

/// <summary>A unary method. A public one needs no credentials.</summary>
internal sealed record UnaryRoute<TRequest, TResponse>(
    string Operation, Func<TRequest, EtcdCall, ValueTask<TResponse>> Handler, bool IsPublic = false);

/// <summary>Applies authentication, limits, retries, telemetry and etcd's errors to gRPC and JSON calls.</summary>
internal sealed class CallPipeline(
    EtcdStore store, EtcdAuthenticator authenticator, LeaderMonitor leader, Meter meter, CancellationToken stopping)
{
    public const int MaxRequestBytes = 1536 << 10;

    private static readonly TimeSpan RetryLimit = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan DrainLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StreamCheckInterval = TimeSpan.FromMilliseconds(500);

    private readonly Histogram<double> _duration =
        meter.CreateDuration(MetricNames.EtcdRequestDuration, "Duration of the unary calls of etcd clients.");

    /// <summary>Tells whether a request only reads keys, and may return any number of them.</summary>
    public static bool IsList(IMessage request) =>
        request is RangeRequest { RangeEnd.IsEmpty: false } || (request is TxnRequest && !Writes(request));

    /// <summary>Runs a unary call. One from the JSON gateway has no gRPC context.</summary>
    public async Task<TResponse> UnaryAsync<TRequest, TResponse>(
        UnaryRoute<TRequest, TResponse> route, TRequest request, HttpContext http, ServerCallContext? grpc)
        where TRequest : IMessage
    {
        long startedAt = store.Time.GetTimestamp();
        StatusCode outcome = StatusCode.OK;
        using Activity? span = ServerTracing.StartServer(http, route.Operation);
        try
        {
            Caller? caller = null;
            if (!route.IsPublic)
            {
                caller = await authenticator.IdentifyAsync(http, route.Operation).ConfigureAwait(false);
                Admit(http, caller, route.Operation);
            }

            if (request.CalculateSize() > MaxRequestBytes)
            {
                throw EtcdErrors.RequestTooLarge();
            }

            // The store's timeouts bound writes and gets, so the connection's token is enough, and costs less.
            bool writes = Writes(request);
            CancellationToken token = (writes || request is RangeRequest { RangeEnd.IsEmpty: true })
                && http.Features.Get<GatheredOutput>() is { } connection
                ? connection.Ended
                : grpc?.CancellationToken ?? http.RequestAborted;
            EtcdCall call = new(store.Store.Name, route.Operation, caller, token)
            {
                Response = http.Response,
                Grpc = grpc,
                IsJson = grpc is null,
                IsSentInParts = grpc is not null && !writes && IsList(request),
            };
            DateTime? deadline = grpc?.Deadline;
            while (true)
            {
                RequireAvailable(leader.IsLeaderless && NeedsLeader(http));
                if (!store.IsStarting || !MayRetry(startedAt, deadline))
                {
                    long history = store.RequireServing().HistoryId;
                    try
                    {
                        TResponse response = await route.Handler(request, call).ConfigureAwait(false);
                        if (writes)
                        {
                            // A committed write must not look refused, even if a switchover has begun since.
                            return store.Replica.Head!.HistoryId == history ? response : throw EtcdErrors.TimedOut();
                        }

                        RequireHistory(history);
                        return response;
                    }
                    catch (Exception e) when (EtcdErrors.IsElection(e) && MayRetry(startedAt, deadline))
                    {
                        // Go's client does not retry writes.
                    }
                }

                await Task.Delay(RetryDelay, store.Time, http.RequestAborted).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            RpcException failure = Translate(e, route.Operation);
            outcome = failure.StatusCode;
            span?.Fail(outcome.ToString());
            throw failure;
        }
        finally
        {
            if (_duration.Enabled)
            {
                _duration.Record(
                    store.Time.GetElapsedTime(startedAt).TotalSeconds, Instruments.Group(store.Store.Name),
                    new(MetricNames.Operation, route.Operation), new(MetricNames.Outcome, Enum.GetName(outcome)));
            }
        }
    }

    /// <summary>Runs a stream until its handler returns, or until the caller may no longer be served.</summary>
    public async Task StreamAsync<TRequest, TResponse>(
        string operation, Func<EtcdStream<TRequest, TResponse>, EtcdCall, Task> handler,
        EtcdStream<TRequest, TResponse> stream, HttpContext http, CancellationToken aborted)
        where TRequest : class
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(aborted, stopping);
        bool needsLeader = NeedsLeader(http);
        Caller? caller = null;
        long history = 0;
        Task[] running = [];
        try
        {
            caller = await authenticator.IdentifyAsync(http, operation).ConfigureAwait(false);
            Admit(http, caller, operation);
            for (long startedAt = store.Time.GetTimestamp(); store.IsStarting && MayRetry(startedAt);)
            {
                await Task.Delay(RetryDelay, store.Time, ended.Token).ConfigureAwait(false);
            }

            history = store.RequireServing().HistoryId;
            Check();
            EtcdCall call = new(store.Store.Name, operation, caller, ended.Token) { IsJson = stream.IsJson };
            running = [handler(stream with { WriteAsync = WriteAsync }, call), GuardAsync()];
            await Task.WhenAny(running).Unwrap().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (running.Length == 0)
            {
                // Older Go clients reopen a refused stream without a pause.
                await Task.Delay(RetryDelay, store.Time, ended.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            RpcException failure =
                Translate(aborted.IsCancellationRequested ? new OperationCanceledException() : e, operation);

            // Go's client resumes a stream that is unavailable, but gives up one whose resources are exhausted.
            throw e is RequestMemoryException { CanRetry: true }
                ? new RpcException(new Status(StatusCode.Unavailable, failure.Status.Detail))
                : failure;
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await DrainAsync(Task.WhenAll(running), http).ConfigureAwait(false);
        }

        void Check()
        {
            RequireAvailable(needsLeader && leader.IsLeaderless);
            RequireHistory(history);
            if (caller is { IsCurrent: false })
            {
                _ = caller.Access.Deny(caller.Principal, store.Store.Name, operation, "The credentials have expired.");
                throw authenticator.ExplainEnd(http);
            }

            caller?.RequireVisible(store.Store.Name, operation);
        }

        Task WriteAsync(TResponse response)
        {
            ended.Token.ThrowIfCancellationRequested();
            Check();
            return stream.WriteAsync(response);
        }

        async Task GuardAsync()
        {
            while (true)
            {
                await Task.Delay(StreamCheckInterval, store.Time, ended.Token).ConfigureAwait(false);
                Check();
            }
        }
    }

    private static bool NeedsLeader(HttpContext http) =>
        http.Request.Headers["hasleader"] == "true" || http.Request.Headers["grpc-metadata-hasleader"] == "true";

    private static bool Writes(IMessage? request) => request switch
    {
        TxnRequest txn => txn.Success.Any(Writes) || txn.Failure.Any(Writes),
        RequestOp part => Writes(part.RequestPut) || Writes(part.RequestDeleteRange) || Writes(part.RequestTxn),
        _ => request is PutRequest or DeleteRangeRequest or CompactionRequest or LeaseGrantRequest
            or LeaseRevokeRequest,
    };

    // Only an abort ends a write to a client that has stopped reading.
    private async Task DrainAsync(Task running, HttpContext http)
    {
        await running.WaitAsync(DrainLimit, store.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!running.IsCompleted)
        {
            http.Abort();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool MayRetry(long startedAt, DateTime? deadline = null) =>
        store.Time.GetElapsedTime(startedAt) < RetryLimit && !(deadline <= DateTime.UtcNow + RetryDelay);

    private void Admit(HttpContext http, Caller? caller, string operation)
    {
        caller?.RequireVisible(store.Store.Name, operation);
        if (!http.Features.GetRequiredFeature<ConnectionLimiter.Slot>().TryAdmitClient())
        {
            throw EtcdErrors.TooManyRequests();
        }
    }

    private void RequireAvailable(bool missesLeader)
    {
        if (stopping.IsCancellationRequested || missesLeader)
        {
            throw missesLeader ? EtcdErrors.NoLeader() : EtcdErrors.Stopped();
        }
    }

    private void RequireHistory(long history)
    {
        if (store.RequireServing().HistoryId != history)
        {
            throw EtcdErrors.Of(StatusCode.Unavailable, "leader changed");
        }
    }

    private RpcException Translate(Exception error, string operation)
    {
        if (error is OperationCanceledException)
        {
            return stopping.IsCancellationRequested
                ? EtcdErrors.Stopped()
                : EtcdErrors.Of(StatusCode.Cancelled, "request canceled");
        }

        if (EtcdErrors.From(error) is { } known)
        {
            return known;
        }

        store.Logger.EtcdOperationFailed(operation, error);
        return EtcdErrors.Of(StatusCode.Unknown, "the call failed. See the node's log.");
    }
}
