using System.Runtime.ExceptionServices;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The first attempt of a pipelined call that needs no wait before it is sent.</summary>
/// <remarks>Thousands of calls are in flight and nearly all succeed, so only a failure starts the retry loop.</remarks>
internal sealed class FirstAttempt<TRequest, TResponse>(
    RemoteCaller caller, IRemoteMethod<TRequest, TResponse> method, TRequest request, CallKind kind,
    CancellationToken cancellationToken) : PendingCall
    where TResponse : class
{
    private readonly TaskCompletionSource<RemoteResult<TResponse>> _source = new();
    private readonly ExecutionContext? _context = ExecutionContext.Capture();
    private Exception? _error;

    public override TimeSpan MaxTime => caller.CallTimeout;

    public required TimeSpan Limit { get; init; }

    public required Endpoint Endpoint { get; init; }

    public required WriteStamping Stamping { get; init; }

    public void Rethrow() => ExceptionDispatchInfo.Throw(_error!);

    public Task<RemoteResult<TResponse>> SendAsync()
    {
        try
        {
            Endpoint.Used.Record();
            Endpoint.NextConnection(isPipelined: true)
                .Start(method.Pipeline.Wrap(request), this, new(Limit, cancellationToken));
        }
        catch (CallException error)
        {
            Fail(error);
        }

        return _source.Task;
    }

    protected override void OnAnswer(PipelinedAnswer answer, int revisionOffset)
    {
        TResponse response;
        try
        {
            // The later puts of a run say nothing new about the node.
            response = method.Pipeline.Unwrap(answer);
            if (revisionOffset == 0)
            {
                caller.Succeeded(method.Descriptor.RoutedGroupOf(request), Endpoint, kind, method.LeaderOf(response));
                Stamping.Succeeded(kind == CallKind.Write ? method.HeaderOf(response) : null);
            }
        }
        catch (Exception error)
        {
            _source.SetException(error);
            return;
        }

        _source.SetResult(new() { Response = response, Endpoint = Endpoint, RevisionOffset = revisionOffset });
    }

    protected override void OnFailure(Exception error)
    {
        _error = error;
        _ = RetryAsync();
    }

    private async Task RetryAsync()
    {
        // Later attempts carry the caller's trace too. An async method undoes this for its thread.
        if (_context is not null)
        {
            ExecutionContext.Restore(_context);
        }

        Task<RemoteResult<TResponse>> rest = caller.AttemptAsync(method, request, kind, null, this, cancellationToken);
        await ((Task)rest).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _source.SetFromTask(rest);
    }
}
