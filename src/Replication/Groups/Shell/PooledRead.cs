using System.Threading.Tasks.Sources;
using Replication.Groups.Reads;

namespace Replication.Groups.Shell;

/// <summary>A client's read: inbox item and awaitable in one object, used again when both sides are done with
/// it.</summary>
internal sealed class PooledRead : ReadRequest, IValueTaskSource<ReadPosition>, IEndedCall
{
    private static readonly Action<object?, CancellationToken> OnCancelled = static (state, token) =>
        ((PooledRead)state!).Cancel(token);
    private ManualResetValueTaskSourceCore<ReadPosition> _source;
    private CompletionQueue _completions = null!;
    private CancellationTokenRegistration _cancellation;
    private ReadPosition _position;
    private Exception? _error;
    private int _isEnded;
    private int _users;

    /// <summary>Gets or sets whether its caller reads many keys when it goes on.</summary>
    public bool IsForMany { get; set; }

    /// <summary>Begins a call.</summary>
    /// <param name="completions">Where it goes when it has ended.</param>
    /// <param name="cancellationToken">The call's token.</param>
    /// <returns>What the caller awaits.</returns>
    public ValueTask<ReadPosition> Begin(CompletionQueue completions, CancellationToken cancellationToken)
    {
        _completions = completions;
        _users = 2;
        _source.RunContinuationsAsynchronously = true;
        _isEnded = 0;
        ValueTask<ReadPosition> task = new(this, _source.Version);
        if (cancellationToken.CanBeCanceled)
        {
            _cancellation = cancellationToken.UnsafeRegister(OnCancelled, this);
        }

        return task;
    }

    public override void Complete(in ReadPosition position)
    {
        if (TryEnd())
        {
            _position = position;
            _completions.AddRead(this, IsForMany);
        }
        else
        {
            Release();
        }
    }

    public override void Fail(Exception error)
    {
        if (TryEnd())
        {
            _error = HostErrors.For(error);
            _completions.Add(this);
        }
        else
        {
            Release();
        }
    }

    /// <inheritdoc/>
    public void Publish(bool runsAtOnce)
    {
        _source.RunContinuationsAsynchronously = !runsAtOnce;
        if (_error is null)
        {
            _source.SetResult(_position);
        }
        else
        {
            _source.SetException(_error);
        }

        Release();
    }

    public ReadPosition GetResult(short token)
    {
        _cancellation.Dispose();
        try
        {
            return _source.GetResult(token);
        }
        finally
        {
            Release();
        }
    }

    public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token,
        ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);

    private bool TryEnd() => Interlocked.Exchange(ref _isEnded, 1) == 0;

    private void Cancel(CancellationToken token)
    {
        if (TryEnd())
        {
            _source.SetException(new OperationCanceledException(token));
        }
    }

    private void Release()
    {
        if (Interlocked.Decrement(ref _users) != 0)
        {
            return;
        }

        // The pool outlives groups and hosts.
        Group = null!;
        _completions = null!;
        _position = default;
        IsForMany = false;
        _source.Reset();
        _cancellation = default;
        _error = null;
        ObjectPool<PooledRead>.Return(this);
    }
}
