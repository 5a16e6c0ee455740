using System.IO.Pipelines;
using System.Threading.Tasks.Sources;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>What a client sends, on its way to the HTTP server: the next 32 KiB of its only call are handled by the
/// thread that read them, within a scope of the <see cref="Trampoline"/>. One reader at a time.</summary>
/// <param name="input">The connection's bytes.</param>
/// <param name="hasLoneCall">Tells whether exactly one call of this client is under way.</param>
/// <param name="time">Tells how long that takes.</param>
internal sealed class TrampolinedInput(PipeReader input, Func<bool> hasLoneCall, TimeProvider time)
    : PipeReader, IValueTaskSource<ReadResult>
{
    private ManualResetValueTaskSourceCore<ReadResult> _read;

    // A thread rests from this client for as long as it has just worked for it. One who sends more as soon as it is
    // answered would otherwise never let it go back to the other sockets.
    private long _restsUntil = long.MinValue;

    /// <summary>Gets how many bytes are being handled by the thread that read them; 0 if none are.</summary>
    public int BytesInHand { get; private set; }

    /// <inheritdoc/>
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = input.ReadAsync(cancellationToken);
        if (read.IsCompleted)
        {
            return read;
        }

        _read.Reset();
        _ = PassOnAsync(read);
        return new ValueTask<ReadResult>(this, _read.Version);
    }

    /// <inheritdoc/>
    public override bool TryRead(out ReadResult result) => input.TryRead(out result);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed) => input.AdvanceTo(consumed);

    /// <inheritdoc/>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        input.AdvanceTo(consumed, examined);

    /// <inheritdoc/>
    public override void CancelPendingRead() => input.CancelPendingRead();

    /// <inheritdoc/>
    public override void Complete(Exception? exception = null) => input.Complete(exception);

    ReadResult IValueTaskSource<ReadResult>.GetResult(short token) => _read.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<ReadResult>.GetStatus(short token) => _read.GetStatus(token);

    void IValueTaskSource<ReadResult>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _read.OnCompleted(continuation, state, token, flags);

    private async Task PassOnAsync(ValueTask<ReadResult> read)
    {
        ReadResult result;
        try
        {
            result = await read.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Whatever it is, it is the reader's.
            _read.SetException(e);
            return;
        }

        // The end of a read may come from anybody, who may hold a lock.
        if (result is { IsCanceled: false, IsCompleted: false, Buffer.Length: <= Trampoline.BytesMax } && hasLoneCall()
            && time.GetTimestamp() is long begun && begun >= Volatile.Read(ref _restsUntil))
        {
            BytesInHand = (int)result.Buffer.Length;
            using (Trampoline.Open())
            {
                _read.SetResult(result);
            }

            BytesInHand = 0;
            long ended = time.GetTimestamp();
            Volatile.Write(ref _restsUntil, ended + (ended - begun));
        }
        else
        {
            _read.SetResult(result);
        }
    }
}
