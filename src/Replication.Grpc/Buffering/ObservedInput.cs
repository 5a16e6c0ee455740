using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Threading.Tasks.Sources;

namespace Replication.Grpc.Buffering;

/// <summary>The input of a connection, which tells when Kestrel has processed what it read.</summary>
/// <remarks>Kestrel reads again only after it has processed every complete HTTP/2 frame of its last read.</remarks>
internal sealed class ObservedInput : PipeReader, IValueTaskSource<ReadResult>
{
    private readonly Lock _lock = new();
    private readonly PipeReader _inner;
    private readonly Action _finishRead;
    private ManualResetValueTaskSourceCore<ReadResult> _result;
    private ConfiguredValueTaskAwaitable<ReadResult>.ConfiguredValueTaskAwaiter _read;
    private TaskCompletionSource? _processed;
    private volatile bool _isProcessing;

    public ObservedInput(PipeReader inner) => (_inner, _finishRead) = (inner, FinishRead);

    /// <summary>Gets or sets what may delay the next read.</summary>
    public Func<Task?>? Pause { get; set; }

    /// <summary>Waits until the frames that were read before this call are processed. Thread-safe.</summary>
    public Task WaitUntilProcessedAsync()
    {
        lock (_lock)
        {
            if (!_isProcessing)
            {
                return Task.CompletedTask;
            }

            _processed ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
            return _processed.Task;
        }
    }

    // An async method would allocate for each read.
    [SuppressMessage("Reliability", "CA2012", Justification = "FinishRead consumes the read once.")]
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        EndProcessing();
        ValueTask<ReadResult> read = Pause?.Invoke() is { } pause
            ? ReadAfterAsync(pause, cancellationToken)
            : _inner.ReadAsync(cancellationToken);
        _read = read.ConfigureAwait(false).GetAwaiter();
        _result.Reset();
        if (_read.IsCompleted)
        {
            FinishRead();
        }
        else
        {
            _read.UnsafeOnCompleted(_finishRead);
        }

        return new(this, _result.Version);
    }

    public override bool TryRead(out ReadResult result)
    {
        EndProcessing();
        _isProcessing = _inner.TryRead(out result);
        return _isProcessing;
    }

    public override void AdvanceTo(SequencePosition consumed) => _inner.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _inner.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _inner.CancelPendingRead();

    public override void Complete(Exception? exception = null)
    {
        EndProcessing();
        _inner.Complete(exception);
    }

    public ReadResult GetResult(short token) => _result.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _result.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _result.OnCompleted(continuation, state, token, flags);

    private async ValueTask<ReadResult> ReadAfterAsync(Task pause, CancellationToken cancellationToken)
    {
        await pause.ConfigureAwait(false);
        return await _inner.ReadAsync(cancellationToken).ConfigureAwait(false);
    }

    private void FinishRead()
    {
        ReadResult read;
        try
        {
            read = _read.GetResult();
        }
        catch (Exception e)
        {
            _result.SetException(e);
            return;
        }

        _isProcessing = true;
        _result.SetResult(read);
    }

    private void EndProcessing()
    {
        lock (_lock)
        {
            _isProcessing = false;
            _processed?.SetResult();
            _processed = null;
        }
    }
}
