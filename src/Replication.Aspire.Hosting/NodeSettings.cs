using Aspire.Hosting.ApplicationModel;

namespace Replication.Aspire.Hosting;

/// <summary>The environment of a node. The tool and <c>AddReplicationNode</c> read the same names.</summary>
internal static class NodeSettings
{
    /// <summary>The name of the endpoint for peers and clients.</summary>
    public const string Endpoint = "replication";

    public static void Write(Dictionary<string, object> variables, ReplicationResource cluster, int id, string root)
    {
        IResourceWithEndpoints self = cluster.Nodes[id - 1];
        variables["Replication__ClusterName"] = cluster.Name;
        variables["Replication__NodeId"] = $"{id}";
        variables["Replication__DataDirectory"] = Path.Combine(root, self.Name);
        variables["Replication__Members"] = List(cluster.Nodes, withIds: true);
        variables["Replication__Transport__Listen"] = self.GetEndpoint(Endpoint).Property(EndpointProperty.HostAndPort);

        // Kept data has the members' addresses of the first run, but every run has new ports.
        foreach ((int index, IResourceWithEndpoints node) in cluster.Nodes.Index())
        {
            variables[$"Replication__Transport__AdvertisedAddresses__{index + 1}"] = AddressOf(node);
            if (node != self)
            {
                variables[$"Replication__Transport__PeerAddresses__{index + 1}"] = AddressOf(node);
            }
        }
    }

    public static ReferenceExpression List(IEnumerable<IResourceWithEndpoints> nodes, bool withIds)
    {
        ReferenceExpressionBuilder list = new();
        foreach ((int index, IResourceWithEndpoints node) in nodes.Index())
        {
            list.AppendLiteral((index == 0 ? "" : ",") + (withIds ? $"{index + 1}=" : ""));
            list.Append($"{AddressOf(node)}");
        }

        return list.Build();
    }

    /// <summary>Gets where the app host reaches a node whose endpoints are allocated.</summary>
    public static Uri AllocatedAddressOf(IResourceWithEndpoints node) =>
        new UriBuilder("http", node.GetEndpoint(Endpoint).Host, node.GetEndpoint(Endpoint).Port).Uri;

    private static ReferenceExpression AddressOf(IResourceWithEndpoints node) =>
        ReferenceExpression.Create($"http://{node.GetEndpoint(Endpoint).Property(EndpointProperty.HostAndPort)}");
}
