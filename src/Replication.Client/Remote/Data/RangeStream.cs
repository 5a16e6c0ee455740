using System.Runtime.ExceptionServices;
using System.Threading.Channels;
using Grpc.Core;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>One <c>RangeStream</c> call at a revision. Each attempt continues after the last page received.</summary>
/// <remarks>The request limits the size, and all of it is received whether or not anyone reads it. So a slow or
/// abandoned reader holds nothing on the node.</remarks>
internal sealed class RangeStream(StoreCalls calls, RemoteCaller caller, RangeRequest first)
    : IRemoteMethod<RangeRequest, object>
{
    private readonly Channel<KeyValuePage> _pages = Channel.CreateUnbounded<KeyValuePage>();
    private RangeRequest? _rest = first;

    public RemoteMethod Descriptor => KeyValueMethods.RangeStream;

    public int PageKeys { get; } = first.Query.Limit;

    /// <summary>Gets why the stream failed; null if it is complete, was declined, or ended with its scope.</summary>
    public ExceptionDispatchInfo? Failure { get; private set; }

    public async Task RunAsync(CancellationToken token)
    {
        try
        {
            RemoteResult<object> result =
                await caller.CallAsync(this, _rest!, CallKind.LocalRead, token).ConfigureAwait(false);

            // A wrapper's read may outlive the enumeration, and only its own token cancels it.
            if (result is { Response: null, IsCancelled: false })
            {
                throw calls.ReadFailure(result, token);
            }
        }
        catch (Exception e)
        {
            Failure = ExceptionDispatchInfo.Capture(e);
        }

        _pages.Writer.Complete();
    }

    /// <summary>Waits for a page. Returns null if the stream has ended.</summary>
    public async ValueTask<KeyValuePage?> NextAsync(CancellationToken token) =>
        await _pages.Reader.WaitToReadAsync(token).ConfigureAwait(false)
            ? await _pages.Reader.ReadAsync(CancellationToken.None).ConfigureAwait(false)
            : null;

    async ValueTask<object> IRemoteMethod<RangeRequest, object>.CallAsync(
        NodeConnection node, RangeRequest request, bool isPipelined, CallLimits options)
    {
        TimeSpan timeout = options.Timeout ?? Timeout.InfiniteTimeSpan;
        using CancellationTokenSource end = new(timeout, caller.Time);
        using CancellationTokenRegistration link = options.CancellationToken.Register(end.Cancel);
        CallAttempt attempt = CallAttempt.Begin(isUnary: true, () => end.CancelAfter(timeout));
        try
        {
            using AsyncServerStreamingCall<ScanResponse> call =
                node.Channel.KeyValue.RangeStream(_rest, CallTracing.Headers(), cancellationToken: end.Token);
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false)
                && _rest is not null)
            {
                KeyValuePage page = call.ResponseStream.Current.ToStore();
                _rest = _rest.After(call.ResponseStream.Current);
                _pages.Writer.TryWrite(page);
                end.CancelAfter(timeout);
            }
        }
        catch (Exception e)
        {
            CallException failure = attempt.Fail(e, end.IsCancellationRequested);

            // The thread that canceled the call or disposed the channel may hold a lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            options.CancellationToken.ThrowIfCancellationRequested();
            if (failure.StatusCode == StatusCode.Unimplemented)
            {
                calls.StreamUnsupported.Record();
            }
            else if (_rest is not null && ErrorDetails.Find(failure)?.Reason != RejectReason.Overloaded)
            {
                throw failure;
            }
        }

        return this;
    }
}
