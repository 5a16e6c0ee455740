using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Codecs;
using Replication.Etcd.Protocol;
using Replication.Grpc.Budgeting;

namespace Replication.Etcd.Calls;

/// <summary>Encodes a long gRPC response as its client reads it. gRPC would buffer a second copy of it whole.</summary>
internal sealed class ListWriter(PipeWriter body, CancellationToken aborted)
{
    /// <summary>The longest response that is left to gRPC. It also covers the buffers for a longer one.</summary>
    public const int MaxBufferedBytes = 4 << 20;

    private const int PartBytes = 64 << 10;
    private const int HeaderBytes = 5;
    private const int MaxPrefixBytes = 10;

    private readonly ArrayBufferWriter<byte> _part = new(PartBytes);

    /// <summary>Returns a short response, or sends a long one and returns a marker for <see cref="IsSent"/>.</summary>
    public static async Task<T> SendIfLongAsync<T>(Task<T> reading, ServerCallContext call)
        where T : class, IMessage, new()
    {
        T response = await reading.ConfigureAwait(false);
        int length = response.CalculateSize() + ((response as RangeResponse)?.Encoded?.Length ?? 0);
        if (length <= MaxBufferedBytes)
        {
            return response;
        }

        HttpContext http = call.GetHttpContext();
        CallMemory.Of(call).ExpectResponse(HeaderBytes + length);
        try
        {
            await new ListWriter(http.Response.BodyWriter, http.RequestAborted).SendAsync(response, length)
                .ConfigureAwait(false);
            return Marker<T>.Sent;
        }
        catch (Exception e) when (e is OperationCanceledException or InvalidOperationException)
        {
            // The stream was reset, or gRPC has completed it at its deadline.
            throw new RpcException(Status.DefaultCancelled);
        }
    }

    /// <summary>Tells whether a response stands for one that is sent already, and must not be serialized.</summary>
    public static bool IsSent<T>(T response)
        where T : IMessage, new() => ReferenceEquals(response, Marker<T>.Sent);

    private async Task SendAsync(IMessage response, int length)
    {
        byte[] header = new byte[HeaderBytes];
        BinaryPrimitives.WriteInt32BigEndian(header.AsSpan(1), length);
        _part.Write(header);
        await WriteAsync(response).ConfigureAwait(false);
        await FlushAsync().ConfigureAwait(false);
        foreach (ReadOnlyMemory<byte> part in (response as RangeResponse)?.Encoded?.Drain() ?? [])
        {
            await SendAsync(part).ConfigureAwait(false);
        }
    }

    // Protobuf allows fields in any order, so each list comes last.
    private Task WriteAsync(IMessage message)
    {
        switch (message)
        {
            case RangeResponse range:
                new RangeResponse { Header = range.Header, More = range.More, Count = range.Count }.WriteTo(_part);
                return WriteAsync(RangeResponse.KvsFieldNumber, range.Kvs);
            case TxnResponse txn:
                new TxnResponse { Header = txn.Header, Succeeded = txn.Succeeded }.WriteTo(_part);
                return WriteAsync(TxnResponse.ResponsesFieldNumber, txn.Responses);
            case ResponseOp { ResponseRange: { } range }:
                return WriteAsync(ResponseOp.ResponseRangeFieldNumber, [range]);
            case ResponseOp { ResponseTxn: { } txn }:
                return WriteAsync(ResponseOp.ResponseTxnFieldNumber, [txn]);
            default:
                int length = message.CalculateSize();
                message.WriteTo(_part.GetSpan(length)[..length]);
                _part.Advance(length);
                return _part.WrittenCount < PartBytes ? Task.CompletedTask : FlushAsync();
        }
    }

    private async Task WriteAsync(int field, IEnumerable<IMessage> items)
    {
        foreach (IMessage item in items)
        {
            Span<byte> rest = _part.GetSpan(MaxPrefixBytes)[..MaxPrefixBytes];
            Varint.Write(ref rest, WireFormat.MakeTag(field, WireFormat.WireType.LengthDelimited));
            Varint.Write(ref rest, item.CalculateSize());
            _part.Advance(MaxPrefixBytes - rest.Length);
            await WriteAsync(item).ConfigureAwait(false);
        }
    }

    private async Task FlushAsync()
    {
        await SendAsync(_part.WrittenMemory).ConfigureAwait(false);
        _part.ResetWrittenCount();
    }

    private async Task SendAsync(ReadOnlyMemory<byte> part)
    {
        await body.WriteAsync(part, aborted).ConfigureAwait(false);

        // The write may complete on a socket thread, which also receives heartbeats.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
    }

    private static class Marker<T>
        where T : new()
    {
        public static readonly T Sent = new();
    }
}
