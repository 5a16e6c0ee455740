namespace Replication.Geo;

/// <summary>Where to reach a cluster.</summary>
/// <param name="Endpoints">Addresses of its nodes, as the other cluster can dial them.</param>
/// <param name="ClusterId">The expected cluster id. If empty, a new link accepts and pins the one it finds.</param>
public sealed record ClusterAddress(IReadOnlyList<Uri> Endpoints, Guid ClusterId = default)
{
    /// <inheritdoc/>
    public override string ToString() =>
        string.Join(',', Endpoints.Select(endpoint => endpoint.OriginalString.TrimEnd('/')));
}
