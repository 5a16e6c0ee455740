using System.IO.Pipelines;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>What the HTTP server writes to a client: if that has only one call, <see cref="WriteInPlaceAsync"/> runs
/// the server's writer of messages itself, by the <see cref="Trampoline"/>. One writer at a time.</summary>
/// <remarks>
/// That writer is a loop that awaits its work in the current synchronization context, whatever the server's scheduler
/// is. Only it flushes frames of data, so it gets a context here; the runtime takes that back when the loop waits.
/// </remarks>
/// <param name="output">Where the bytes go.</param>
/// <param name="hasLoneCall">Tells whether exactly one call of this client is under way.</param>
internal sealed class TrampolinedOutput(PipeWriter output, Func<bool> hasLoneCall) : PipeWriter
{
    // RFC 9113, 4.1 and 6.1.
    private const int FrameTypeAt = 3;
    private const byte DataFrame = 0;

    private static readonly Context Trampolined = new();

    // Whatever else wakes the writer, such as a client who makes room, may give it any amount to write.
    [ThreadStatic]
    private static bool _isWritingInPlace;

    private Memory<byte> _firstFrame;

    /// <inheritdoc/>
    public override bool CanGetUnflushedBytes => output.CanGetUnflushedBytes;

    /// <inheritdoc/>
    public override long UnflushedBytes => output.UnflushedBytes;

    /// <summary>Writes whole frames; this thread takes them to the socket, if it can.</summary>
    public static ValueTask<FlushResult> WriteInPlaceAsync<T>(MessageWriter<T> writer, ReadOnlyMemory<byte> frames)
    {
        using Trampoline.Scope scope = Trampoline.Open();
        _isWritingInPlace = true;
        try
        {
            return writer.WriteFramesAsync(frames);
        }
        finally
        {
            _isWritingInPlace = false;
        }
    }

    /// <inheritdoc/>
    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        Memory<byte> memory = output.GetMemory(sizeHint);
        _firstFrame = UnflushedBytes == 0 ? memory : _firstFrame;
        return memory;
    }

    /// <inheritdoc/>
    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <inheritdoc/>
    public override void Advance(int bytes) => output.Advance(bytes);

    /// <inheritdoc/>
    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        bool isData = UnflushedBytes > FrameTypeAt && _firstFrame.Length > FrameTypeAt
            && _firstFrame.Span[FrameTypeAt] == DataFrame;
        ValueTask<FlushResult> flush = output.FlushAsync(cancellationToken);
        if (isData && hasLoneCall())
        {
            SynchronizationContext.SetSynchronizationContext(Trampolined);
        }

        return flush;
    }

    /// <inheritdoc/>
    public override void CancelPendingFlush() => output.CancelPendingFlush();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => output.Complete(exception);

    private sealed class Context : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
            if (_isWritingInPlace)
            {
                Trampoline.Schedule(d.Invoke, state);
            }
            else
            {
                ThreadPool.UnsafeQueueUserWorkItem(d.Invoke, state, preferLocal: false);
            }
        }
    }
}
