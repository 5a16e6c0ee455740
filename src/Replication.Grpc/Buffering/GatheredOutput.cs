using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Replication.Grpc.Buffering;

/// <summary>What the server writes to one client: while several calls are under way, answers that are ready together
/// leave in one write of the socket, and the answer of a lone call leaves at once.</summary>
/// <remarks>The HTTP server flushes after each answer, which on an inline transport is a system call each.</remarks>
internal sealed class GatheredOutput : PipeScheduler, IDuplexPipe, IMemoryPoolFeature
{
    // The rest of a large response stays in counted blocks, and does not count as sent.
    private const int MaxWriteBytes = 64 << 10;

    private readonly PipeWriter _socket;
    private readonly Pipe _answers;
    private int _calls;

    private GatheredOutput(IDuplexPipe transport, MemoryPool<byte> memory, CancellationToken ended)
    {
        _socket = transport.Output;
        Ended = ended;
        _answers = new Pipe(new PipeOptions(memory, readerScheduler: this, useSynchronizationContext: false));
        (Received, Output, MemoryPool) = (new(transport.Input), _answers.Writer, memory);
    }

    /// <inheritdoc/>
    public PipeReader Input => Received;

    /// <summary>Gets the input, which tells when it has been processed.</summary>
    public ObservedInput Received { get; }

    /// <summary>Gets how much each HTTP/2 stream has sent.</summary>
    public SentDataCounter SentData { get; } = new();

    /// <inheritdoc/>
    public MemoryPool<byte> MemoryPool { get; }

    /// <inheritdoc/>
    public PipeWriter Output { get; }

    /// <summary>Gets a token that fires when the client is gone or the server stops.</summary>
    public CancellationToken Ended { get; }

    /// <summary>Gets whether anything was sent to the client.</summary>
    public bool HasSent { get; private set; }

    /// <summary>Gets the bytes that the socket has taken.</summary>
    public long SentBytes { get; private set; }

    /// <summary>Gets the bytes that wait for the socket.</summary>
    public long UnsentBytes { get; private set; }

    /// <summary>Gets how many calls of this client are under way.</summary>
    public int Calls => Volatile.Read(ref _calls);

    /// <summary>Serves a connection with its output gathered.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="next">What serves it.</param>
    /// <param name="memory">Where the server keeps what it reads and writes; not what the socket receives.</param>
    /// <param name="stopping">Fires when the server stops.</param>
    public static async Task RunAsync(ConnectionContext connection, ConnectionDelegate next, MemoryPool<byte> memory,
        CancellationToken stopping)
    {
        using CancellationTokenSource ended =
            CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed, stopping);
        IDuplexPipe transport = connection.Transport;
        GatheredOutput output = new(transport, memory, ended.Token);
        connection.Features.Set<IMemoryPoolFeature>(output);
        Task sending = output.SendAllAsync();
        connection.Features.Set(output);
        connection.Transport = output;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            await output.Output.CompleteAsync().ConfigureAwait(false);
            await sending.ConfigureAwait(false);
            connection.Transport = transport;
        }
    }

    /// <summary>A call of this client begins.</summary>
    public void CallBegins() => Interlocked.Increment(ref _calls);

    /// <summary>A call of this client ends.</summary>
    public void CallEnds() => Interlocked.Decrement(ref _calls);

    /// <inheritdoc/>
    public override void Schedule(Action<object?> action, object? state)
    {
        if (Calls > 1)
        {
            // Behind the work that waits for the pool now: more answers may come of it.
            System.Threading.ThreadPool.UnsafeQueueUserWorkItem(action, state, preferLocal: false);
        }
        else
        {
            action(state);
        }
    }

    private async Task SendAllAsync()
    {
        PipeReader answers = _answers.Reader;
        try
        {
            bool isOpen = true;
            while (isOpen)
            {
                ReadResult ready = await answers.ReadAsync().ConfigureAwait(false);
                bool isAll = ready.Buffer.Length <= MaxWriteBytes;
                ReadOnlySequence<byte> next = isAll ? ready.Buffer : ready.Buffer.Slice(0, MaxWriteBytes);
                long length = next.Length;
                UnsentBytes = ready.Buffer.Length;
                foreach (ReadOnlyMemory<byte> part in next)
                {
                    _socket.Write(part.Span);
                    SentData.Observe(part.Span);
                }

                HasSent |= !ready.Buffer.IsEmpty;
                answers.AdvanceTo(next.End);
                FlushResult flushed = await _socket.FlushAsync().ConfigureAwait(false);
                (SentBytes, UnsentBytes) = (SentBytes + length, UnsentBytes - length);
                isOpen = !(ready.IsCompleted && isAll) && !flushed.IsCompleted;
            }
        }
        catch (Exception e) when (e is IOException or InvalidOperationException or OperationCanceledException)
        {
            // The client is gone, which the server learns from the pipe that ends here.
        }
        finally
        {
            await answers.CompleteAsync().ConfigureAwait(false);
        }
    }
}
