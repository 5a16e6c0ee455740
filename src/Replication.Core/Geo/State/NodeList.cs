using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>The peer addresses of a cluster's nodes, and of those that have left.</summary>
internal sealed record NodeList(
    [property: JsonPropertyName("Current")] Uri[] Current, [property: JsonPropertyName("Former")] Uri[] Former)
{
    public const int MaxFormer = 32;

    [JsonIgnore]
    public bool IsWellFormed => this is { Current.Length: <= LinkArguments.MaxEndpoints, Former.Length: <= MaxFormer }
        && Current.Concat(Former).All(address => address is { IsAbsoluteUri: true, OriginalString.Length: <= 300 });

    /// <summary>Replaces former nodes with the current ones. Returns the same instance if it lists none.</summary>
    public ClusterAddress Renew(ClusterAddress cluster) => Current.Length > 0 && cluster.Endpoints.Any(Former.Contains)
        ? new([.. Current.Union(cluster.Endpoints.Except(Former)).Take(LinkArguments.MaxEndpoints)], cluster.ClusterId)
        : cluster;
}
