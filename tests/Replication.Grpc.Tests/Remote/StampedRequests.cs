using Google.Protobuf;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;

namespace Replication.Grpc.Tests.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>One valid write for each method that takes a stamp. The stamps are from an unknown history.</summary>
internal static class StampedRequests
{
    private static readonly Marshaller<byte[]> Raw = new(bytes => bytes, bytes => bytes);

    /// <summary>Sends them to the store <c>kv</c> and a log, and returns how each has failed.</summary>
    public static async IAsyncEnumerable<(string Route, RpcException? Failure)> SendAllAsync(
        CallInvoker node, string log, long lease, Metadata? headers = null)
    {
        ByteString key = ByteString.CopyFromUtf8("stamped");
        BatchRequest batch =
            new() { Group = "kv", Operations = { new Operation { Kind = Operation.Types.Kind.Put, Key = key } } };
        TxnOp put = new() { Put = new() { Key = key } };
        LogBatchItem record = new() { Value = key };

        yield return await SendAsync(KeyValueMethods.Put, new() { Group = "kv", Key = key });
        yield return await SendAsync(KeyValueMethods.Delete, new() { Group = "kv", Key = key });
        yield return await SendAsync(KeyValueMethods.CompareAndSet, new() { Group = "kv", Key = key });
        yield return await SendAsync(KeyValueMethods.Append, new() { Group = "kv", Key = key, Suffix = key });
        yield return await SendAsync(KeyValueMethods.Batch, batch);
        yield return await SendAsync(KeyValueMethods.CommitBatch, new() { Batch = batch });
        yield return await SendAsync(KeyValueMethods.Txn, new() { Group = "kv", Then = { put } });
        yield return await SendAsync(StoreMethods.Compact, new() { Group = "kv", Revision = 1 });
        yield return await SendAsync(StoreMethods.RevokeLease, new() { Group = "kv", LeaseId = lease });
        yield return await SendAsync(LogMethods.Append, new() { Group = log, Value = key });
        yield return await SendAsync(LogMethods.AppendBatch, new() { Group = log, Records = { record } });
        yield return await SendAsync(LogMethods.Trim, new() { Group = log, Before = 1 });
        yield return await SendAsync(LogMethods.SetRetention, new() { Group = log });
        yield return await SendAsync(LogMethods.ResetConsumer, new() { Group = log, Consumer = "c" });
        yield return await SendAsync(LogMethods.DeleteConsumer, new() { Group = log, Consumer = "c" });

        async Task<(string, RpcException?)> SendAsync<TRequest, TResponse>(
            IRemoteMethod<TRequest, TResponse> method, TRequest request)
            where TRequest : IMessage
        {
            RequestId stamp = new() { SessionId = RequestId.StampSession, Writer = 7, Sequence = 1, BasisHistory = 7 };
            string[] route = (method.Descriptor.StampedName ?? method.Descriptor.Name).Split('/');
            using AsyncUnaryCall<byte[]> call = node.AsyncUnaryCall(
                new Method<byte[], byte[]>(MethodType.Unary, $"{RemoteMethod.Package}.{route[0]}", route[1], Raw, Raw),
                null, new(headers), method.WithStamp(request, stamp, wasSent: true).ToByteArray());
            return (method.Descriptor.Name, (RpcException?)await Record.ExceptionAsync(() => call.ResponseAsync));
        }
    }
}
