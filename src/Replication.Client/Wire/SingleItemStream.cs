using Google.Protobuf;
using Grpc.Core;

namespace Replication.Grpc.Wire;

/// <summary>A stream with one item per gRPC message. Reads ahead to batch the messages that arrive together.</summary>
internal sealed class SingleItemStream<TRead, TWrite>(
    IAsyncStreamReader<TRead> reader, IAsyncStreamWriter<TWrite> writer) : IBatchStream<TRead, TWrite>
    where TRead : IMessage
{
    private const int MaxItemsPerRead = 1024;
    private const int MaxBytesPerRead = 64 << 10;

    private readonly WriteOptions _buffered = new(WriteFlags.BufferHint);
    private Task<bool>? _next;

    public async ValueTask<bool> ReadAsync(List<TRead> items, CancellationToken cancellationToken)
    {
        // The read-ahead may have been cancelled by the token of an earlier call.
        await (_next ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _next = _next is null or { IsCanceled: true } ? reader.MoveNext(cancellationToken) : _next;
        if (!await _next.ConfigureAwait(false))
        {
            return false;
        }

        (int count, int bytes) = (0, 0);
        while (count++ < MaxItemsPerRead && bytes < MaxBytesPerRead
            && _next is { IsCompletedSuccessfully: true, Result: true })
        {
            items.Add(reader.Current);
            bytes += reader.Current.CalculateSize();
            _next = reader.MoveNext(cancellationToken);
        }

        return true;
    }

    public async Task WriteAsync(List<TWrite> items)
    {
        for (int i = 0; i < items.Count; i++)
        {
            writer.WriteOptions = i < items.Count - 1 ? _buffered : WriteOptions.Default;
            await writer.WriteAsync(items[i]).ConfigureAwait(false);
        }
    }
}
