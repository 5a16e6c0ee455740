using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Access.Rules;
using Replication.Grpc.Authorization;
using Replication.Kv.Shell;

namespace Replication.Etcd.Calls;

/// <summary>An admitted call, over gRPC or JSON.</summary>
/// <param name="Store">The name of the served store.</param>
/// <param name="Operation">The name in audit events.</param>
/// <param name="Caller">Who calls; null if the node has no access policy.</param>
/// <param name="Token">Fires when the call is canceled; for writes and gets, only when the connection ends.</param>
internal readonly record struct EtcdCall(string Store, string Operation, Caller? Caller, CancellationToken Token)
{
    // A result exists as data and in the server's output buffer. JSON adds a protobuf copy and the base64 text.
    private const int GrpcCopies = 2;
    private const int JsonCopies = 5;
    private const int ObjectBytesPerItem = 256;

    /// <summary>Gets the context of a unary gRPC call.</summary>
    public ServerCallContext? Grpc { get; init; }

    public bool IsJson { get; init; }

    /// <summary>Gets whether a long response goes through <see cref="ListWriter"/>.</summary>
    public bool IsSentInParts { get; init; }

    /// <summary>Gets the response of a unary call.</summary>
    public HttpResponse? Response { get; init; }

    /// <summary>Gets the checks of the current policy, which audit and throw a denial; null without a policy.</summary>
    public AccessCheck? Access => Caller is null ? null : new(Caller.Access, Caller.Principal, Store, Operation);

    /// <summary>Gets the memory that it takes to send a result to this caller.</summary>
    public long CostOf(ResultSize size) => (size.Items * ObjectBytesPerItem) + (IsSentInParts
        ? size.Bytes + Math.Min(size.Bytes, ListWriter.MaxBufferedBytes)
        : size.Bytes * (IsJson ? JsonCopies : GrpcCopies));
}
