using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Replication.Groups.Resources;
using Replication.Grpc.Remote;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Budgeting;

/// <summary>The body of a gRPC request, which passes a message on only when its memory is reserved.</summary>
/// <remarks>The HTTP server widens a stream's window as its bytes are examined. So a message that waits here takes one
/// window at most.</remarks>
internal sealed class RequestReader(CallMemory call, RequestCosts costs) : PipeReader, IRequestBodyPipeFeature
{
    private const int HeaderBytes = 5;
    private const int FreeBytes = 2 << 10;

    // Above the batches of the .NET client. The handlers of streams count the calls and watches in them.
    private const int FreeStreamBytes = 80 << 10;

    private static readonly TimeSpan MaxDiscardTime = TimeSpan.FromSeconds(5);

    private PipeReader _body = null!;
    private MemoryReservation? _held;
    private volatile bool _isReading;
    private volatile bool _hasEnded;
    private bool _hasReserved;
    private long _received;
    private long _awaited;

    public PipeReader Reader => this;

    /// <summary>Gets the bytes received under a reservation, and those that the client has yet to send.</summary>
    public (long Received, long Awaited) Progress => (Volatile.Read(ref _received), Volatile.Read(ref _awaited));

    public void Begin(IFeatureCollection features)
    {
        _body = features.GetRequiredFeature<IRequestBodyPipeFeature>().Reader;
        features.Set<IRequestBodyPipeFeature>(this);
    }

    /// <summary>Releases the last message, and returns its cost.</summary>
    public long Release()
    {
        using MemoryReservation? held = Interlocked.Exchange(ref _held, null);
        return held?.Bytes ?? 0;
    }

    /// <summary>Ends the request. A handler may leave a read behind, which must not touch a later call.</summary>
    public bool TryReuse()
    {
        if (_isReading || _hasReserved)
        {
            _hasEnded = true;
            Release();
        }

        return !_hasEnded;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_held is not null && CallTraits.IsDuplex(call.Path))
        {
            Release();
        }

        // Any other call reads again only for the end of its request.
        (_isReading, _awaited) = (true, _held is null ? 0 : 1);
        try
        {
            ReadResult read = await _body.ReadAsync(cancellationToken).ConfigureAwait(false);
            (bool isCompressed, long length) = HeaderOf(read.Buffer);
            bool isFree = !isCompressed && (length <= FreeBytes
                || (length <= FreeStreamBytes && CallTraits.IsDuplex(call.Path) && !call.Budget.Calls.IsHalfFull));

            if (isFree || read.IsCanceled || _held is not null || _hasEnded)
            {
                return read;
            }

            return length > BoundedGzip.MaxMessageBytes
                ? RefuseOversized(read, length)
                : await AdmitAsync(read, length, isCompressed, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            (_awaited, _isReading) = (0, false);
        }
    }

    /// <summary>Reads a refused request to its end, without keeping it.</summary>
    public async Task DiscardAsync()
    {
        using CancellationTokenSource limit = new(MaxDiscardTime);
        await _body.CopyToAsync(Stream.Null, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    public override void AdvanceTo(SequencePosition consumed) => _body.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _body.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _body.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _body.Complete(exception);

    private static (bool IsCompressed, long Length) HeaderOf(ReadOnlySequence<byte> buffer)
    {
        SequenceReader<byte> reader = new(buffer);
        return reader.TryRead(out byte flag) && reader.TryReadBigEndian(out int length)
            ? (flag == 1, unchecked((uint)length))
            : default;
    }

    // gRPC would refuse the message by its header too, but names neither its size nor the limit. The etcd port has a
    // lower limit, and leaves the refusal to gRPC.
    private ReadResult RefuseOversized(ReadResult read, long length)
    {
        if (CallTraits.IsEtcd(call.Path))
        {
            return read;
        }

        _body.AdvanceTo(read.Buffer.End);
        throw new RpcException(new Status(StatusCode.ResourceExhausted, RequestSize.Explain(length)));
    }

    private async Task<ReadResult> AdmitAsync(ReadResult read, long length, bool isCompressed, CancellationToken token)
    {
        _hasReserved = true;
        (RequestMemory budget, string path) = (call.Budget, call.Path);
        MemoryReservation memory = new(budget, CallTraits.IsDuplex(path) ? MemoryUse.StreamMessage : call.RequestUse);
        try
        {
            if (read.Buffer.Length < HeaderBytes + length)
            {
                long window = Math.Min(length, call.Port.WindowBytes);
                await ReserveAsync(memory, RequestCosts.OfBytes(length), window, token).ConfigureAwait(false);
                read = await ReceiveAsync(read, HeaderBytes + length, token).ConfigureAwait(false);
            }

            if (read.Buffer.Length >= HeaderBytes + length)
            {
                long cost = costs.Of(path, read.Buffer.Slice(HeaderBytes, length), isCompressed);
                if (cost > budget.LimitBytes / 2)
                {
                    throw MemoryRefusals.TooLarge(
                        $"The request needs {cost} bytes of memory once decoded, and this node allows "
                        + $"{budget.LimitBytes / 2}. Send fewer items in one call, or raise the node's memory limit.");
                }

                await ReserveAsync(memory, cost, length, token).ConfigureAwait(false);
            }

            if (!read.IsCompleted)
            {
                call.Watch();
            }

            return read;
        }
        catch (RpcException refusal)
        {
            memory.Dispose();
            if (!read.IsCompleted && !_hasEnded && call.MustDiscardBody())
            {
                _body.AdvanceTo(read.Buffer.End);
                await DiscardAsync().ConfigureAwait(false);
            }

            throw MemoryRefusals.For(path, refusal);
        }
        finally
        {
            Interlocked.Exchange(ref _held, memory);
            if (_hasEnded)
            {
                Release();
            }
        }
    }

    private async ValueTask ReserveAsync(MemoryReservation memory, long cost, long buffered, CancellationToken token)
    {
        if (!memory.TryFit(cost))
        {
            // One byte more keeps the window of a large message out of the queue for small ones.
            using MemoryReservation queued = memory.Budget.Enqueue(buffered + 1);
            await call.ReserveAsync(memory, cost, token).ConfigureAwait(false);
            ObjectDisposedException.ThrowIf(_hasEnded, this);
        }
    }

    private async ValueTask<ReadResult> ReceiveAsync(ReadResult read, long bytes, CancellationToken token)
    {
        call.Watch();
        while (read.Buffer.Length < bytes && !read.IsCompleted && !read.IsCanceled)
        {
            long before = read.Buffer.Length;
            _awaited = bytes - before;
            _body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            read = await _body.ReadAsync(token).ConfigureAwait(false);
            ObjectDisposedException.ThrowIf(_hasEnded, this);
            _received += read.Buffer.Length - before;
        }

        _awaited = 0;
        return read;
    }
}
