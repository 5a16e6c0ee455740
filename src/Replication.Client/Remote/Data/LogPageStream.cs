using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>The client's end of one <c>ReadStream</c> call. The node sends ahead until the HTTP/2 window is full.
/// </summary>
internal sealed class LogPageStream(NodeConnection node, LogStreamRequest request, TimeProvider time) : IDisposable
{
    private readonly CancellationTokenSource _silence = new(Timeout.InfiniteTimeSpan, time);
    private AsyncServerStreamingCall<LogReadResponse>? _call;
    private CallAttempt? _attempt;

    /// <summary>Gets why the stream has ended; null if it reached its end.</summary>
    public CallException? Failure { get; private set; }

    /// <summary>Waits for a page or a heartbeat. Returns null if the stream has ended.</summary>
    public async ValueTask<LogReadResponse?> NextAsync(CancellationToken token)
    {
        _attempt ??= CallAttempt.Begin(isUnary: true, RestartSilence);
        try
        {
            // Only the wait counts as silence, not the time that the consumer spends on a page.
            RestartSilence();
            _call ??= node.Channel.Log.ReadStream(request, cancellationToken: _silence.Token);
            bool hasPage = await _call.ResponseStream.MoveNext(token).ConfigureAwait(false);
            _silence.CancelAfter(Timeout.InfiniteTimeSpan);
            return hasPage ? _call.ResponseStream.Current : null;
        }
        catch (Exception e)
        {
            Failure = _attempt.Fail(e, _silence.IsCancellationRequested);

            // The thread that cancelled the call or disposed the channel may hold a lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            token.ThrowIfCancellationRequested();
            return null;
        }
    }

    public void Dispose()
    {
        _call?.Dispose();
        _silence.Dispose();
    }

    private void RestartSilence() => _silence.CancelAfter(node.SilenceTimeout);
}
