using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Replaces endpoints, discovery and credentials in the client that a node uses to call its peers.</summary>
internal interface IPeerDirectory
{
    /// <summary>Gets what the node knows of a group; null if it is not placed.</summary>
    GroupRoute? Locate(string group);

    Uri? AddressOf(int node);

    Task<Stream> SecureAsync(Stream connection, Uri address, CancellationToken token);
}
