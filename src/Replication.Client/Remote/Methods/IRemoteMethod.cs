using Replication.Errors;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>A call that <see cref="RemoteCaller"/> can attempt on any node.</summary>
internal interface IRemoteMethod<TRequest, TResponse>
{
    RemoteMethod Descriptor { get; }

    /// <summary>Gets whether <see cref="WithStamp"/> has an effect.</summary>
    bool TakesStamps => false;

    /// <summary>Gets how a first attempt travels on the shared stream; null to use <see cref="CallAsync"/>.</summary>
    (Func<TRequest, PipelinedCall> Wrap, Func<PipelinedAnswer, TResponse> Unwrap) Pipeline => default;

    /// <summary>Gets when a request may be repeated.</summary>
    CallKind KindOf(TRequest request) => Descriptor.Kind;

    /// <summary>Sets or removes the stamp, in a copy if the request was sent before.</summary>
    TRequest WithStamp(TRequest request, RequestId? stamp, bool wasSent) => request;

    ResponseHeader? HeaderOf(TResponse response) => null;

    /// <summary>Finds the leader to be tried next; null for the node that answered, or none.</summary>
    NodeHint? LeaderOf(TResponse response) => null;

    /// <summary>Gets a request's encoded size; zero if it is always small.</summary>
    int SizeOf(TRequest request) => 0;

    /// <summary>Gets whether a request of this size goes on the shared stream.</summary>
    bool IsPipelined(TRequest request, int bytes) => false;

    /// <summary>Makes one attempt.</summary>
    /// <exception cref="CallException">The attempt failed.</exception>
    ValueTask<TResponse> CallAsync(NodeConnection node, TRequest request, bool isPipelined, CallLimits options);
}
