using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>A call on a <see cref="CallPipeline"/> that waits for its answer. Its caller continues only within
/// <see cref="Execute"/>.</summary>
internal abstract class PendingCall : IThreadPoolWorkItem
{
    private CallPipeline _pipeline = null!;
    private CancellationTokenRegistration _cancellation;
    private PipelinedAnswer? _answer;
    private Exception? _error;
    private int _revisionOffset;
    private bool _isWatchedOrEnded;

    public ulong Id { get; set; }

    /// <summary>Gets or sets how many earlier calls were never sent, and so are not counted by the node.</summary>
    public ulong DroppedBefore { get; set; }

    /// <summary>Gets when the attempt began.</summary>
    public long Start { get; init; }

    /// <summary>Gets or sets when the attempt times out, or is next checked for progress.</summary>
    public long Due { get; set; }

    /// <inheritdoc cref="Calls.CallLimits.MaxTime"/>
    public abstract TimeSpan MaxTime { get; }

    public void Watch(CallPipeline pipeline, CancellationToken cancellationToken)
    {
        if (cancellationToken.CanBeCanceled)
        {
            _pipeline = pipeline;
            _cancellation = cancellationToken.UnsafeRegister(
                static (state, token) => ((PendingCall)state!).Cancel(token), this);
            UnregisterIfSecond();
        }
    }

    // The writer uses the same queue, so callers that are answered together send their next calls together.
    public void Queue() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);

    public void Execute()
    {
        UnregisterIfSecond();
        if ((_answer?.Failure is { } failure ? ErrorDetails.ToException(failure) : _error) is { } error)
        {
            OnFailure(error);
        }
        else
        {
            OnAnswer(_answer!, _revisionOffset);
        }
    }

    /// <summary>Keeps an answer for <see cref="Execute"/>.</summary>
    /// <param name="answer">The answer, which all puts of a <see cref="WriteRun"/> share.</param>
    /// <param name="revisionOffset">The call's place in that run.</param>
    public void Keep(PipelinedAnswer answer, int revisionOffset) =>
        (_answer, _revisionOffset) = (answer, revisionOffset);

    public void Fail(Exception error)
    {
        _error = error;
        Queue();
    }

    protected abstract void OnAnswer(PipelinedAnswer answer, int revisionOffset);

    protected abstract void OnFailure(Exception error);

    // The answer may arrive during Watch. Without a full fence, each side could miss the other's write, and a
    // long-lived token would keep the call.
    private void UnregisterIfSecond()
    {
        if (Interlocked.Exchange(ref _isWatchedOrEnded, true))
        {
            _cancellation.Unregister();
        }
    }

    private void Cancel(CancellationToken token)
    {
        if (_pipeline.TryAbandon(this))
        {
            Fail(new OperationCanceledException("The call was cancelled; the server may have executed it.", token));
        }
    }
}

/// <summary>A pending call whose caller awaits the answer itself.</summary>
internal sealed class AwaitedCall(TimeSpan maxTime = default) : PendingCall
{
    private readonly TaskCompletionSource<PipelinedAnswer> _source = new();

    public Task<PipelinedAnswer> Task => _source.Task;

    public override TimeSpan MaxTime => maxTime;

    protected override void OnAnswer(PipelinedAnswer answer, int revisionOffset)
    {
        if (revisionOffset > 0)
        {
            answer = new(answer) { Id = Id };
            answer.Write.Header?.Revision += revisionOffset;
        }

        _source.SetResult(answer);
    }

    protected override void OnFailure(Exception error) => _source.SetException(error);
}
