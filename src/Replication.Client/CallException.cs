using Grpc.Core;

namespace Replication.Grpc;

/// <summary>A failed call, with the facts that decide whether a write may be sent again.</summary>
internal sealed class CallException(Status status, Metadata? trailers = null)
    : RpcException(status, trailers ?? Metadata.Empty, $"{status.StatusCode}: {status.Detail}")
{
    public CallException(StatusCode code, string detail)
        : this(new Status(code, detail))
    {
    }

    /// <summary>Gets whether it is certain that no handler saw the request, or ever will.</summary>
    public bool WasNeverSent { get; init; }

    /// <summary>Gets whether a request that was never sent in full had an open connection to the node.</summary>
    public bool WasUnderWay { get; init; }

    /// <summary>Gets whether the status came from the server or a proxy, rather than from this client.</summary>
    public bool IsFromServer { get; init; }

    /// <summary>Gets or sets the node that was called, if known.</summary>
    public Uri? Address { get; set; }
}
