using System.Threading.Tasks.Sources;
using Grpc.Core;

namespace Replication.Grpc.Remote;

/// <summary>One watch of a <see cref="WatchStream"/>. It buffers its window and one more response. The stream delivers
/// under its lock, and one reader takes.</summary>
/// <remarks>It is its own awaitable, so that the stream can wake many readers with one work item.</remarks>
internal sealed class WatchSubscription(WatchStream stream, ulong id, WatchWindow window, int batchBytes)
    : IValueTaskSource<bool>, IDisposable
{
    // Also the lock for the two flags that follow.
    private readonly Queue<WatchMessage> _responses = new(1);
    private bool _isAwaited;
    private bool _isOver;

    private ManualResetValueTaskSourceCore<bool> _wait;
    private List<KeyValueChange>? _fragments;
    private WatchMessage? _mark;
    private long _credit = window.Bytes;
    private bool _hasBegun;

    /// <summary>Gets why the watch ended, once <see cref="WaitAsync"/> has returned false.</summary>
    public CallException? Failure { get; private set; }

    /// <summary>Waits for a response. Returns false if the watch has ended.</summary>
    public ValueTask<bool> WaitAsync()
    {
        lock (_responses)
        {
            if (_responses.Count > 0 || _isOver)
            {
                return new(_responses.Count > 0);
            }

            _wait.Reset();
            _isAwaited = true;
            return new(this, _wait.Version);
        }
    }

    /// <summary>Takes what <see cref="WaitAsync"/> has found. Returns null if that completes no batch.</summary>
    public ChangeBatch? Take()
    {
        // The starting position is a batch of its own, and a fragmented batch is large enough.
        int room = _hasBegun && _fragments is null ? batchBytes : 0;
        _hasBegun = true;
        ChangeBatch? batch = Read(Dequeue(int.MaxValue)!, ref room);

        // A reader that pays for each batch catches up only if its batches grow.
        List<KeyValueChange>? merged = null;
        while (batch is not null && Dequeue(room) is { } next)
        {
            if (Read(next, ref room) is not { } later)
            {
                break;
            }

            (merged ??= [.. batch.Changes]).AddRange(later.Changes);
            batch = later;
        }

        return merged is null ? batch : batch! with { Changes = merged };
    }

    /// <summary>Gets the progress after the last response, once <see cref="WaitAsync"/> has returned false.</summary>
    public ChangeBatch? FinalMark() => _fragments is null ? _mark?.Join(ref _fragments) : null;

    /// <summary>Buffers a response. Returns true if the caller must then call <see cref="Wake"/>.</summary>
    public bool Deliver(WatchMessage response)
    {
        _mark = null;
        int cost = response.Bytes.Length;
        long available = Interlocked.Add(ref _credit, -cost) + cost;
        if (available <= 0 || response.Bytes.IsEmpty)
        {
            Fail(new CallException(StatusCode.Internal, "The node sent an unexpected watch event."));
        }

        lock (_responses)
        {
            if (!_isOver)
            {
                _responses.Enqueue(response);
            }

            (bool wasAwaited, _isAwaited) = (_isAwaited, false);
            return wasAwaited;
        }
    }

    /// <summary>Runs the waiting reader on this thread.</summary>
    public void Wake() => _wait.SetResult(true);

    /// <summary>Records progress without waking the reader.</summary>
    public void SetMark(WatchMessage mark) => _mark = Failure is null ? mark : null;

    public void Fail(CallException failure)
    {
        Failure ??= failure;
        Interrupt();
    }

    /// <summary>Ends the watch without a failure, for a reader that was canceled. Thread-safe.</summary>
    public void Interrupt()
    {
        lock (_responses)
        {
            if (_isAwaited)
            {
                ThreadPool.UnsafeQueueUserWorkItem(static watch => watch._wait.SetResult(false), this, false);
            }

            (_isOver, _isAwaited) = (true, false);
        }
    }

    public void Dispose()
    {
        stream.Cancel(id);
        window.Dispose();
    }

    bool IValueTaskSource<bool>.GetResult(short token) => _wait.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<bool>.GetStatus(short token) => _wait.GetStatus(token);

    void IValueTaskSource<bool>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _wait.OnCompleted(continuation, state, token, flags);

    private WatchMessage? Dequeue(int maxBytes)
    {
        lock (_responses)
        {
            bool fits = _responses.TryPeek(out WatchMessage? next) && next.Bytes.Length <= maxBytes;
            return fits ? _responses.Dequeue() : null;
        }
    }

    private ChangeBatch? Read(WatchMessage response, ref int room)
    {
        room -= response.Bytes.Length;
        int credit = window.Consume(response.Bytes.Length);
        if (credit > 0)
        {
            Interlocked.Add(ref _credit, credit);
            stream.Send(new() { Id = id, Credit = (uint)credit });
        }

        return response.Join(ref _fragments);
    }
}
