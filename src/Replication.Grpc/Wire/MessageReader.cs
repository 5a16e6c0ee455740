using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Replication.Grpc.Wire;

/// <summary>Reads messages off a pipe, one at a time. One reader at a time.</summary>
internal sealed class MessageReader<T>(PipeReader pipe, Marshaller<T> marshaller, int messageBytesMax)
{
    /// <summary>Gets the message that the last <see cref="ReadAsync"/> found.</summary>
    public T Current { get; private set; } = default!;

    /// <summary>Reads the next message.</summary>
    /// <returns>False at the end of the stream.</returns>
    /// <exception cref="RpcException">What arrived is no message, or a forbidden one.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (!pipe.TryRead(out ReadResult result))
            {
                result = await pipe.ReadAsync(cancellationToken).ConfigureAwait(false);
            }

            ReadOnlySequence<byte> buffer = result.Buffer;
            if (buffer.Length > Trampoline.BytesMax)
            {
                await Trampoline.LeaveAsync();
            }

            if (MessageFrame.TryRead(ref buffer, messageBytesMax, out ReadOnlySequence<byte> message))
            {
                Current = marshaller.Deserialize(message);
                pipe.AdvanceTo(buffer.Start);
                return true;
            }

            bool isEmpty = buffer.IsEmpty;
            pipe.AdvanceTo(buffer.Start, buffer.End);
            if (IsAtEnd(result, isEmpty, cancellationToken))
            {
                return false;
            }
        }
    }

    /// <summary>Reads everything that has arrived; waits for at least one message.</summary>
    /// <param name="messages">Where the messages are added, in order.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>False at the end of the stream.</returns>
    /// <exception cref="RpcException">As for <see cref="ReadAsync"/>.</exception>
    public async ValueTask<bool> ReadAllAsync(List<T> messages, CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult result = await pipe.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = result.Buffer;
            if (buffer.Length > Trampoline.BytesMax)
            {
                await Trampoline.LeaveAsync();
            }

            int before = messages.Count;
            while (MessageFrame.TryRead(ref buffer, messageBytesMax, out ReadOnlySequence<byte> message))
            {
                messages.Add(marshaller.Deserialize(message));
            }

            bool isEmpty = buffer.IsEmpty;
            pipe.AdvanceTo(buffer.Start, buffer.End);
            if (messages.Count > before)
            {
                return true;
            }

            if (IsAtEnd(result, isEmpty, cancellationToken))
            {
                return false;
            }
        }
    }

    private static bool IsAtEnd(in ReadResult result, bool isEmpty, CancellationToken cancellationToken)
    {
        if (result.IsCompleted)
        {
            return isEmpty
                ? true
                : throw new RpcException(StatusCode.Internal, MessageFrame.EndedInside);
        }

        return result.IsCanceled ? throw new OperationCanceledException(cancellationToken) : false;
    }
}
