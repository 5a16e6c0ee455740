using Google.Protobuf;

namespace Replication.Grpc.Wire;

/// <summary>Queues items from many threads for one stream. Items added during a write share the next one.</summary>
/// <param name="write">Sends a batch, one at a time. The list is reused when the task completes.</param>
/// <param name="failed">Called when a write fails; nothing is written after that.</param>
internal sealed class BatchWriter<T>(Func<List<T>, Task> write, Action failed) : IThreadPoolWorkItem
    where T : IMessage
{
    private const int MaxBatchBytes = 64 << 10;

    // At most a gRPC message header, a field tag and a length.
    private const int ItemOverheadBytes = 10;
    private const int WaitingBytesMax = 1 << 20;
    private const int SharedWriteMessages = 128;
    private const int SharedWriteBytes = 48 << 10;
    private readonly Lock _lock = new();
    private readonly Queue<(T Message, int Bytes)> _waiting = new();
    private readonly List<T> _leaving = [];
    private readonly Queue<(ulong Count, TaskCompletionSource Written)> _marks = new();
    private TaskCompletionSource? _taking;
    private ulong _taken;
    private bool _isOpen;
    private bool _isClosed;
    private bool _isWriting;

    /// <summary>Gets whether a few small messages are about to leave, so that one more would cost no write of its own.
    /// A hint: it may be wrong at once.</summary>
    public bool HasRoomInNextWrite =>
        _isWriting && _waiting.Count is > 0 and < SharedWriteMessages && WaitingBytes < SharedWriteBytes;

    /// <summary>Gets the bytes that wait for the next write. Another thread may change them at any time.</summary>
    public long WaitingBytes { get; private set; }

    /// <summary>Gets whether more than 1 MiB waits.</summary>
    public bool IsFull => WaitingBytes > WaitingBytesMax;

    /// <summary>Gets an upper bound on the wire size of everything added so far.</summary>
    public long AddedBytes { get; private set; }

    /// <summary>Gets how many messages have been handed to a write.</summary>
    public ulong Taken
    {
        get
        {
            lock (_lock)
            {
                return _taken;
            }
        }
    }

    /// <summary>Adds messages; they wait until the writer opens.</summary>
    /// <param name="messages">The messages. They are serialized later and must never change.</param>
    /// <param name="isLone">Whether no other is expected soon: they leave within this call. Otherwise threads that have
    /// work now get their turn to add theirs.</param>
    public void Add(ReadOnlySpan<T> messages, bool isLone = false)
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                return;
            }

            foreach (T message in messages)
            {
                int bytes = message.CalculateSize() + ItemOverheadBytes;
                _waiting.Enqueue((message, bytes));
                WaitingBytes += bytes;
                AddedBytes += bytes;
            }

            if (!_isOpen || _isWriting)
            {
                return;
            }

            _isWriting = true;
        }

        if (isLone)
        {
            Execute();
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    /// <summary>Begins to write; what was added before leaves first.</summary>
    public void Open()
    {
        lock (_lock)
        {
            if (_isClosed)
            {
                return;
            }

            _isOpen = _isWriting = true;
        }

        Execute();
    }

    /// <summary>Closes for good a writer that has not opened.</summary>
    /// <returns>Whether it did: no message ever left.</returns>
    public bool TryCancel()
    {
        lock (_lock)
        {
            _isClosed |= !_isOpen;
            return !_isOpen;
        }
    }

    /// <summary>Begins no further write.</summary>
    /// <returns>How many messages have left, as a whole or in part: later ones never will.</returns>
    public ulong Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            return _taken;
        }
    }

    /// <summary>Waits while more than 1 MiB waits.</summary>
    public async Task WaitForRoomAsync()
    {
        while (NextTake(WaitingBytesMax) is { } next)
        {
            await next.ConfigureAwait(false);
        }
    }

    /// <summary>Gets what completes when all that was added to an open writer so far has left, or never will.</summary>
    public Task WhenWritten()
    {
        lock (_lock)
        {
            if (!_isWriting)
            {
                return Task.CompletedTask;
            }

            TaskCompletionSource written = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _marks.Enqueue((_taken + (ulong)_waiting.Count, written));
            return written.Task;
        }
    }

    /// <summary>Waits until everything has left, or nothing more will, and no write runs.</summary>
    public async Task DrainAsync()
    {
        while (NextTake(0) is { } next)
        {
            await next.ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public void Execute() => _ = WriteAllAsync();

    private async Task WriteAllAsync()
    {
        try
        {
            while (TryTake())
            {
                await write(_leaving).ConfigureAwait(false);
                _leaving.Clear();
            }
        }
        catch (Exception)
        {
            // The stream is broken, whatever the reason: who reads it learns why. Whoever waits for the end of the
            // writes finds that told.
            Close();
            failed();
            TryTake();
        }
    }

    private bool TryTake()
    {
        lock (_lock)
        {
            _taking?.TrySetResult();
            _taking = null;
            _isWriting = !_isClosed && _waiting.Count > 0;
            while (_marks.TryPeek(out var mark) && (mark.Count <= _taken || !_isWriting))
            {
                _marks.Dequeue().Written.SetResult();
            }

            int room = MaxBatchBytes;
            while (_isWriting && _waiting.Count > 0 && (_leaving.Count == 0 || _waiting.Peek().Bytes <= room))
            {
                (T message, int bytes) = _waiting.Dequeue();
                _leaving.Add(message);
                room -= bytes;
                WaitingBytes -= bytes;
                _taken++;
            }

            return _isWriting;
        }
    }

    /// <summary>Gets what ends when the next write is over; null if none runs and no more than so many bytes
    /// wait.</summary>
    private Task? NextTake(int bytesMax)
    {
        lock (_lock)
        {
            if (!_isWriting || (bytesMax > 0 && WaitingBytes <= bytesMax))
            {
                return null;
            }

            _taking ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _taking.Task;
        }
    }
}
