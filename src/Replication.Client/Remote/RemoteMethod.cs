using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>How the client makes a call: on the stream with others where it can, alone otherwise.</summary>
/// <param name="method">The method as gRPC.</param>
/// <param name="leaderOf">Finds in a response the leader to be tried next; null for the node that answered, or
/// none.</param>
/// <param name="wrap">Makes a request part of the stream; null for what always goes alone.</param>
/// <param name="unwrap">Finds the response in an answer of the stream.</param>
internal sealed class RemoteMethod<TRequest, TResponse>(
    UnaryMethod<TRequest, TResponse> method,
    Func<TResponse, NodeHint?> leaderOf,
    Func<TRequest, PipelinedCall>? wrap = null,
    Func<PipelinedAnswer, TResponse>? unwrap = null) : IRemoteMethod<TRequest, TResponse>
    where TResponse : class
{
    // Others on the stream would wait behind a larger one.
    private const int PipelinedBytesMax = 64 << 10;

    public NodeHint? LeaderOf(TResponse response) => leaderOf(response);

    public bool IsPipelined(TRequest request) =>
        wrap is not null && request is IMessage message && message.CalculateSize() <= PipelinedBytesMax;

    public async ValueTask<TResponse> CallAsync(
        NodeConnection node, TRequest request, bool isPipelined, CallLimits options) => !isPipelined
        ? await node.Channel.UnaryAsync(method, request, options).ConfigureAwait(false)
        : unwrap!(await node.CallAsync(wrap!(request), options).ConfigureAwait(false));
}

/// <summary>The calls of a store.</summary>
internal static class StoreMethods
{
    public static readonly RemoteMethod<GetRequest, GetResponse> Get = new(
        KeyValueMethods.Get, static r => r.Header?.Leader,
        static r => new PipelinedCall { Get = r }, static a => a.Get);

    public static readonly RemoteMethod<PutRequest, WriteResponse> Put =
        Write(KeyValueMethods.Put, static r => new PipelinedCall { Put = r });

    public static readonly RemoteMethod<DeleteRequest, WriteResponse> Delete =
        Write(KeyValueMethods.Delete, static r => new PipelinedCall { Delete = r });

    public static readonly RemoteMethod<CompareAndSetRequest, WriteResponse> CompareAndSet =
        Write(KeyValueMethods.CompareAndSet, static r => new PipelinedCall { CompareAndSet = r });

    public static readonly RemoteMethod<AppendRequest, WriteResponse> Append =
        Write(KeyValueMethods.Append, static r => new PipelinedCall { Append = r });

    public static readonly RemoteMethod<BatchRequest, WriteResponse> Batch =
        Write(KeyValueMethods.Batch, static r => new PipelinedCall { Batch = r });

    public static readonly RemoteMethod<ScanRequest, ScanResponse> Scan =
        new(KeyValueMethods.Scan, static r => r.Header?.Leader);

    public static readonly RemoteMethod<CommitBatchRequest, WriteResponse> CommitBatch = new(
        static (channel, request, options) => channel.KeyValue.CommitBatchAsync(request, options),
        static r => r.Header?.Leader, static r => new PipelinedCall { CommitBatch = r }, static a => a.Write);

    public static readonly RemoteMethod<TxnRequest, TxnResponse> Txn = new(
        static (channel, request, options) => channel.KeyValue.TxnAsync(request, options),
        static r => r.Header?.Leader, static r => new PipelinedCall { Txn = r }, static a => a.Txn);

    public static readonly RemoteMethod<TxnRequest, TxnResponse> LargeTxn = new(
        static (channel, request, options) => channel.KeyValue.TxnAsync(request, options),
        static r => r.Header?.Leader);

    public static readonly RemoteMethod<RangeRequest, ScanResponse> Range = new(
        static (channel, request, options) => channel.KeyValue.RangeAsync(request, options),
        static r => r.Header?.Leader, static r => new PipelinedCall { Range = r }, static a => a.Range);

    public static readonly RemoteMethod<RangeRequest, ScanResponse> LargeRange = new(
        static (channel, request, options) => channel.KeyValue.RangeAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<TxnRequest, TentativeTxnResponse> TentativeTxn = new(
        static (channel, request, options) => channel.KeyValue.TentativeTxnAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<GetOutcomeRequest, GetOutcomeResponse> GetOutcome = new(
        static (channel, request, options) => channel.KeyValue.GetOutcomeAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<CompactRequest, CompactResponse> Compact = new(
        static (channel, request, options) => channel.History.CompactAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<HoldRequest, HoldResponse> Hold = new(
        static (channel, request, options) => channel.History.HoldAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<GrantLeaseRequest, LeaseResponse> GrantLease = new(
        static (channel, request, options) => channel.Leases.GrantAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LeaseRequest, LeaseResponse> KeepAlive = new(
        static (channel, request, options) => channel.Leases.KeepAliveAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LeaseRequest, LeaseResponse> RevokeLease = new(
        static (channel, request, options) => channel.Leases.RevokeAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<LeaseRequest, LeaseResponse> GetLease = new(
        static (channel, request, options) => channel.Leases.GetAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<ListLeasesRequest, ListLeasesResponse> ListLeases = new(
        static (channel, request, options) => channel.Leases.ListAsync(request, options),
        static _ => null);

    public static readonly RemoteMethod<OpenSessionRequest, OpenSessionResponse> OpenSession =
        new(KeyValueMethods.OpenSession, static r => r.Header?.Leader);

    public static readonly RemoteMethod<CloseSessionRequest, CloseSessionResponse> CloseSession =
        new(KeyValueMethods.CloseSession, static r => r.Header?.Leader);

    private static RemoteMethod<TRequest, WriteResponse> Write<TRequest>(
        UnaryMethod<TRequest, WriteResponse> method, Func<TRequest, PipelinedCall> wrap) =>
        new(method, static r => r.Header?.Leader, wrap, static a => a.Write);
}
