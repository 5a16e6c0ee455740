using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Takes an empty node into the cluster, on a host or over the network. The call is idempotent.</summary>
internal interface INodeEnrollment
{
    /// <returns>The id of the new node.</returns>
    Task<NodeId> EnrollAsync(NewNode node, CancellationToken token);
}

/// <summary>What the operator says about an empty node. Null values take their defaults.</summary>
internal sealed record NewNode(Uri Address, NodeId Replaces, string? Region, int? Priority)
{
    /// <exception cref="ArgumentException">A value is invalid.</exception>
    public NewNode Checked()
    {
        if (Address is not { IsAbsoluteUri: true, Scheme: "http" or "https", PathAndQuery: "/", Port: > 0 }
            || Address is not { UserInfo: "", Fragment: "" }
            || Address.AbsoluteUri.Length > ClusterMember.AddressCharsMax)
        {
            throw new ArgumentException($"The address '{Address}' must be like https://node4.example:7001.");
        }

        if (Priority < 0 || Region?.Length > Raft.Membership.RegionCharsMax)
        {
            throw new ArgumentException(
                $"The new node has priority {Priority ?? 1} and a region of {Region?.Length ?? 0} characters. The "
                + $"priority must be 0 or more, and the region at most {Raft.Membership.RegionCharsMax} long.");
        }

        return this;
    }
}
