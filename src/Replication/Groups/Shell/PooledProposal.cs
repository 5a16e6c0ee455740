using System.Numerics;
using System.Threading.Tasks.Sources;
using Replication.Groups.Proposals;

namespace Replication.Groups.Shell;

/// <summary>A client's proposal: inbox item, entry payload and awaitable in one object, used again when both sides
/// are done with it.</summary>
/// <typeparam name="TResult">What the caller awaits.</typeparam>
/// <remarks>
/// The phase says who may end it. Waiting: the token may withdraw it without a trace. Taken: the group has it, a
/// cancelled call ends as Indeterminate. Ended: whoever moved it there sets the completion. The group's and the
/// caller's use are counted apart.
/// </remarks>
internal sealed class PooledProposal<TResult> : CallerProposal, IValueTaskSource<TResult>, IEndedCall
{
    private const int Waiting = 0;
    private const int Taken = 1;
    private const int Ended = 2;
    private static readonly Action<object?, CancellationToken> OnCancelled = static (state, token) =>
        ((PooledProposal<TResult>)state!).Cancel(token);

    // Only tells that the completion is there.
    private ManualResetValueTaskSourceCore<bool> _source;
    private CompletionQueue _completions = null!;
    private CompletionReader<TResult>? _reader;
    private CancellationTokenRegistration _cancellation;
    private ProposalCompletion _completion;
    private Exception? _error;
    private int _phase;
    private int _users;
    private byte[] _memory = [];

    /// <summary>Takes a payload into memory that stays with this object: one that is merged with others never needs
    /// an array of its own.</summary>
    public void CopyPayload(ReadOnlySpan<byte> payload)
    {
        if (_memory.Length < payload.Length)
        {
            _memory = new byte[BitOperations.RoundUpToPowerOf2((uint)payload.Length)];
        }

        payload.CopyTo(_memory);
        Lend(_memory.AsMemory(0, payload.Length));
    }

    /// <summary>Begins a call: fills the object and arms the token.</summary>
    /// <param name="completions">Where it goes when it has ended.</param>
    /// <param name="reader">Makes the caller's result of the completion, on the thread where the caller goes
    /// on.</param>
    /// <param name="cancellationToken">The call's token.</param>
    /// <returns>What the caller awaits.</returns>
    public ValueTask<TResult> Begin(
        CompletionQueue completions, CompletionReader<TResult> reader, CancellationToken cancellationToken)
    {
        _completions = completions;
        _reader = reader;
        _users = 2;
        _source.RunContinuationsAsynchronously = true;
        _phase = Waiting;
        ValueTask<TResult> task = new(this, _source.Version);
        if (cancellationToken.CanBeCanceled)
        {
            _cancellation = cancellationToken.UnsafeRegister(OnCancelled, this);
        }

        return task;
    }

    public override bool TryTake()
    {
        // Taken stays taken: a proposal that another node refused is taken a second time.
        int phase = Interlocked.CompareExchange(ref _phase, Taken, Waiting);
        if (phase != Ended)
        {
            return true;
        }

        Release();
        return false;
    }

    protected override void End(in ProposalCompletion completion)
    {
        if (Interlocked.Exchange(ref _phase, Ended) != Ended)
        {
            _completion = completion;
            _completions.Add(this);
        }
        else
        {
            Release();
        }
    }

    public override void Expire(LogId id)
    {
        if (Interlocked.Exchange(ref _phase, Ended) != Ended)
        {
            _completion = new ProposalCompletion { Outcome = WriteOutcome.Indeterminate, Id = id };
            LetGoOfToken();
            _source.SetResult(true);
        }
    }

    protected override void Fail(Exception error)
    {
        if (Interlocked.Exchange(ref _phase, Ended) != Ended)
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
        LetGoOfToken();
        _source.RunContinuationsAsynchronously = !runsAtOnce;
        if (_error is null)
        {
            _source.SetResult(true);
        }
        else
        {
            _source.SetException(_error);
        }

        Release();
    }

    public TResult GetResult(short token)
    {
        // A caller that asks too early or twice must not give the object back for others.
        if (_source.GetStatus(token) == ValueTaskSourceStatus.Pending || _reader is not { } reader)
        {
            throw new InvalidOperationException(
                "A ValueTask can be awaited only once, and has no result until it completes.");
        }

        // Waits for a callback that runs just now: it must not meet the next call.
        _reader = null;
        _cancellation.Dispose();
        try
        {
            _source.GetResult(token);
            return reader(_completion);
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

    private void Cancel(CancellationToken token)
    {
        int phase = Interlocked.Exchange(ref _phase, Ended);
        if (phase == Waiting)
        {
            _source.SetException(new OperationCanceledException("The write was canceled before it entered any log.",
                token));
        }
        else if (phase == Taken)
        {
            _completion = new ProposalCompletion { Outcome = WriteOutcome.Indeterminate };
            _source.SetResult(true);
        }
    }

    // A caller that never asks for the result must not leave the call with a token that lives long.
    private void LetGoOfToken()
    {
        if (_cancellation.Unregister())
        {
            _cancellation = default;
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
        _source.Reset();
        _cancellation = default;
        _completion = default;
        _error = null;
        Reset();
        ObjectPool<PooledProposal<TResult>>.Return(this);
    }
}
