using System.Runtime.CompilerServices;
using Google.Protobuf.Collections;
using Grpc.Core;

namespace Replication.Grpc.Wire;

/// <summary>A stream with many items per gRPC message.</summary>
internal sealed class MultiItemStream<TRead, TWrite, TReadMessage, TWriteMessage>(
    IAsyncStreamReader<TReadMessage> reader,
    IAsyncStreamWriter<TWriteMessage> writer,
    Func<TReadMessage, RepeatedField<TRead>> unpack,
    Func<List<TWrite>, TWriteMessage> pack) : IBatchStream<TRead, TWrite>
{
    // Lets the reader apply backpressure within a large message.
    private const int MaxItemsPerRead = 1024;

    private RepeatedField<TRead>? _received;
    private int _position;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> ReadAsync(List<TRead> items, CancellationToken cancellationToken)
    {
        if (_received is null)
        {
            if (!await reader.MoveNext(cancellationToken).ConfigureAwait(false))
            {
                return false;
            }

            (_received, _position) = (unpack(reader.Current), 0);
        }

        for (int end = Math.Min(_received.Count, _position + MaxItemsPerRead); _position < end; _position++)
        {
            items.Add(_received[_position]);
        }

        _received = _position < _received.Count ? _received : null;
        return true;
    }

    public Task WriteAsync(List<TWrite> items) => writer.WriteAsync(pack(items));
}
