using System.Collections.Concurrent;

namespace Replication.Load.Valkey;

/// <summary>Pipelines writes on one connection. Each batch is a transaction, so that a server flushes it once, and one
/// <c>WAITAOF 1 1</c> confirms it. Thread-safe.</summary>
/// <remarks>A batch leaves when it is full, or when no other is in flight. The callers bound what is pending.</remarks>
internal sealed class ValkeyWriter : IAsyncDisposable
{
    private const int BatchMax = 1024;
    private static readonly ReadOnlyMemory<byte>[] Multi = ValkeyConnection.Words("MULTI");
    private static readonly ReadOnlyMemory<byte>[] Exec = ValkeyConnection.Words("EXEC");
    private static readonly ReadOnlyMemory<byte>[] Received = ValkeyConnection.Words("WAIT 1 30000");
    private static readonly ReadOnlyMemory<byte>[] Wait = ValkeyConnection.Words("WAITAOF 1 1 30000");
    private readonly Lock _lock = new();
    private readonly BlockingCollection<List<TaskCompletionSource>> _sent = [];
    private readonly ValkeyConnection _connection;
    private readonly Task _confirming;
    private List<TaskCompletionSource> _open = [];
    private int _inFlight;
    private Exception? _failure;

    public ValkeyWriter(int port)
    {
        _connection = new(port);
        _confirming = Task.Factory.StartNew(Confirm, TaskCreationOptions.LongRunning);
    }

    /// <summary>Sends a write. The task succeeds when the primary and a replica have flushed it.</summary>
    public Task WriteAsync(params ReadOnlySpan<ReadOnlyMemory<byte>> words)
    {
        // Callers resume on the confirming thread, so their next writes form one batch.
        TaskCompletionSource write = new();
        lock (_lock)
        {
            if (_failure is not null)
            {
                return Task.FromException(_failure);
            }

            if (_open is [])
            {
                _connection.Add(Multi);
            }

            _connection.Add(words);
            _open.Add(write);
            if (_inFlight == 0 || _open.Count == BatchMax)
            {
                Send();
            }
        }

        return write.Task;
    }

    /// <summary>Closes the connection. No write may be pending.</summary>
    public async ValueTask DisposeAsync()
    {
        _sent.CompleteAdding();
        await _confirming;
        _connection.Dispose();
        _sent.Dispose();
    }

    private void Send()
    {
        _connection.Add(Exec);

        // A replica that reads the request for its offset together with the writes responds before it flushes them,
        // and then only once a second.
        _connection.Add(Received);
        _connection.Add(Wait);
        _sent.Add(_open);
        _open = [];
        _inFlight++;
        _connection.Flush();
    }

    private void Confirm()
    {
        List<TaskCompletionSource> batch = [];
        try
        {
            while (_sent.TryTake(out batch!, Timeout.Infinite))
            {
                _connection.Replies.ConfirmBatch(batch.Count);
                batch.ForEach(write => write.SetResult());
                lock (_lock)
                {
                    if (--_inFlight == 0 && _open is not [])
                    {
                        Send();
                    }
                }
            }
        }
        catch (Exception e)
        {
            lock (_lock)
            {
                _failure = e;
            }

            foreach (TaskCompletionSource write in _sent.Prepend(batch).Append(_open).SelectMany(writes => writes))
            {
                write.TrySetException(e);
            }
        }
    }
}
