using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>A call that <see cref="RemoteCaller"/> can attempt on any node.</summary>
internal interface IRemoteMethod<in TRequest, TResponse>
{
    /// <summary>Finds the leader to be tried next; null for the node that answered, or none.</summary>
    NodeHint? LeaderOf(TResponse response) => null;

    /// <summary>Gets whether a request goes on the shared stream.</summary>
    bool IsPipelined(TRequest request) => false;

    /// <summary>Makes one attempt.</summary>
    /// <exception cref="CallException">The attempt failed.</exception>
    ValueTask<TResponse> CallAsync(NodeConnection node, TRequest request, bool isPipelined, CallLimits options);
}
