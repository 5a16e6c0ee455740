using System.Buffers;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Sessions;

namespace Replication.Groups.Shell;

/// <summary>Independent writes that reach their group as one item, and complete together.</summary>
/// <remarks>Each write keeps its own stamp and outcome, and the group may reject, forward or resend it alone. One
/// thread fills the frame. After <see cref="BeginAsync"/>, the executor and the token race to end each write.</remarks>
/// <param name="capacity">The expected number of writes.</param>
/// <param name="capacityBytes">The expected size of their payloads.</param>
internal sealed class ProposalFrame(int capacity, int capacityBytes) : ExecutorItem, IEndedCall, IThreadPoolWorkItem
{
    private readonly List<Write> _writes = new(capacity);
    private readonly byte[] _payloads = ArrayPool<byte>.Shared.Rent(capacityBytes);
    private readonly TaskCompletionSource _published = new();
    private ReplicaGroup _group = null!;
    private Action<IEndedCall> _ended = null!;
    private CancellationTokenRegistration _cancellation;
    private int _payloadBytes;
    private int _withoutOutcome;

    // The group may still read the payload of a write that has timed out. Only the executor uses this count.
    private int _inGroup;

    private enum Phase
    {
        Waiting,
        Taken,
        Ended,
    }

    public override ReplicaGroup? Addressee => _group;

    public int Count => _writes.Count;

    public int Bytes => _payloadBytes;

    /// <summary>Adds a copy of a payload.</summary>
    public void Add(ReadOnlySpan<byte> payload, WriteStamp? stamp)
    {
        Memory<byte> copy = _payloadBytes + payload.Length <= _payloads.Length
            ? _payloads.AsMemory(_payloadBytes, payload.Length)
            : new byte[payload.Length];
        payload.CopyTo(copy.Span);
        _payloadBytes += payload.Length;
        _writes.Add(new(this, copy, stamp));
    }

    /// <summary>Gets a payload. It is valid until the frame is posted.</summary>
    public ReadOnlySpan<byte> PayloadOf(int index) => _writes[index].LentPayload.Span;

    /// <summary>Prepares a frame with at least one write for the executor's inbox.</summary>
    /// <param name="group">The group.</param>
    /// <param name="ended">Called on the executor, to publish the frame after the turn.</param>
    /// <param name="cancellationToken">Withdraws the writes that still wait, and makes those in flight indeterminate.
    /// </param>
    /// <returns>A task that completes when every write has an outcome.</returns>
    public Task BeginAsync(ReplicaGroup group, Action<IEndedCall> ended, CancellationToken cancellationToken)
    {
        (_group, _ended, _withoutOutcome, _inGroup) = (group, ended, Count, Count);
        foreach (Write write in _writes)
        {
            write.Begin();
        }

        _cancellation = cancellationToken.UnsafeRegister(
            static (frame, token) => ((ProposalFrame)frame!).Cancel(token), this);
        return _published.Task;
    }

    /// <summary>Gets the error that a write has instead of a completion. Such an attempt has not executed.</summary>
    public Exception? ErrorOf(int index) => _writes[index].Error;

    public ref readonly ProposalCompletion CompletionOf(int index) => ref _writes[index].Completion;

    public override void Deliver(GroupExecutor executor)
    {
        int next = 0;
        try
        {
            while (next < _writes.Count)
            {
                _writes[next].Deliver(executor);
                next++;
            }
        }
        catch (Exception error)
        {
            // The failing executor ends only the writes that it has queued.
            _writes[next..].ForEach(write => write.Refuse(error));
            throw;
        }
    }

    public override void Refuse(Exception error) => _writes.ForEach(write => write.Refuse(error));

    public void Publish(bool runsAtOnce)
    {
        _cancellation.Unregister();
        if (runsAtOnce)
        {
            _published.SetResult();
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    void IThreadPoolWorkItem.Execute() => _published.SetResult();

    private void Cancel(CancellationToken token)
    {
        foreach (Write write in _writes)
        {
            if (write.TryCancel(token) && Interlocked.Decrement(ref _withoutOutcome) == 0)
            {
                _published.SetResult();
            }
        }
    }

    private sealed class Write : CallerProposal
    {
        private readonly ProposalFrame _frame;
        private readonly WriteStamp? _stamp;
        private ProposalCompletion _completion;
        private Phase _phase;
        private bool _isReleased;

        public Write(ProposalFrame frame, ReadOnlyMemory<byte> payload, WriteStamp? stamp)
        {
            (_frame, _stamp) = (frame, stamp);
            Lend(payload);
        }

        public ref readonly ProposalCompletion Completion => ref _completion;

        public Exception? Error { get; private set; }

        public void Begin()
        {
            Group = _frame._group;
            BeginWrite(_stamp);
        }

        public override bool TryTake()
        {
            if (Interlocked.CompareExchange(ref _phase, Phase.Taken, Phase.Waiting) != Phase.Ended)
            {
                return true;
            }

            Release();
            return false;
        }

        public bool TryCancel(CancellationToken token)
        {
            Phase before = Interlocked.Exchange(ref _phase, Phase.Ended);
            if (before == Phase.Waiting)
            {
                Error = new OperationCanceledException("The write was canceled before it entered any log.", token);
            }
            else if (before == Phase.Taken)
            {
                _completion = new() { Outcome = WriteOutcome.Indeterminate };
            }

            return before != Phase.Ended;
        }

        public override void Expire(LogId id) => SetOutcome(new() { Outcome = WriteOutcome.Indeterminate, Id = id });

        protected override void End(in ProposalCompletion completion)
        {
            SetOutcome(completion);
            Release();
        }

        protected override void Fail(Exception error)
        {
            SetOutcome(default, HostErrors.For(error));
            Release();
        }

        private void SetOutcome(in ProposalCompletion completion, Exception? error = null)
        {
            if (Interlocked.Exchange(ref _phase, Phase.Ended) == Phase.Ended)
            {
                return;
            }

            _completion = completion;
            Error = error;
            if (Interlocked.Decrement(ref _frame._withoutOutcome) == 0)
            {
                _frame._ended(_frame);
            }
        }

        private void Release()
        {
            if (_isReleased)
            {
                return;
            }

            _isReleased = true;
            if (--_frame._inGroup == 0)
            {
                ArrayPool<byte>.Shared.Return(_frame._payloads);
            }
        }
    }
}
