using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The client's end of one <c>HashData</c> stream.</summary>
internal sealed class ReplicaHasher : IAsyncDisposable
{
    private readonly CancellationTokenSource _end;
    private readonly CancellationToken _caller;
    private readonly AsyncDuplexStreamingCall<HashDataRequest, HashDataResponse> _call;
    private readonly TimeSpan _timeout;

    public ReplicaHasher(int node, NodeChannel channel, TimeSpan timeout, CancellationToken cancellationToken)
    {
        (Node, _timeout, _caller) = (node, timeout + HashSession.PinTimeout, cancellationToken);
        _end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _call = channel.Diagnostics.HashData(cancellationToken: _end.Token);
    }

    public int Node { get; }

    /// <summary>Gets or sets why the replica takes no further part.</summary>
    public string? Failure { get; set; }

    /// <summary>Gets whether the failure is that the node cannot read its own data.</summary>
    public bool IsDamaged { get; private set; }

    /// <returns>Null if the call failed.</returns>
    public async Task<HashDataResponse?> AskAsync(HashDataRequest request)
    {
        _end.CancelAfter(_timeout);
        try
        {
            // If the node has ended the call, the read tells why.
            await _call.RequestStream.WriteAsync(request, _end.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (await _call.ResponseStream.MoveNext(_end.Token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding))
            {
                _end.CancelAfter(Timeout.InfiniteTimeSpan);
                return _call.ResponseStream.Current;
            }

            Failure = "The node ended the check.";
        }
        catch (Exception e) when (e is RpcException or OperationCanceledException)
        {
            _caller.ThrowIfCancellationRequested();
            IsDamaged = e is RpcException { StatusCode: StatusCode.DataLoss };
            Failure = e is RpcException failure && !_end.IsCancellationRequested
                ? failure.Status.Detail
                : $"The node did not respond within {Amounts.Of(_timeout)}.";
        }

        return null;
    }

    /// <summary>Waits for the node to end the call, so that the next check is within its limit.</summary>
    public async ValueTask DisposeAsync()
    {
        _end.CancelAfter(_timeout);
        await CloseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _call.Dispose();
        _end.Dispose();
    }

    private async Task CloseAsync()
    {
        await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
        _ = await _call.ResponseStream.MoveNext(_end.Token).ConfigureAwait(false);
    }
}
