using Replication.Aspire.Hosting;

namespace Aspire.Hosting.ApplicationModel;

/// <summary>A cluster whose three nodes are the resources <c>NAME-1</c> to <c>NAME-3</c>.</summary>
/// <remarks>It is healthy while a majority of its nodes is healthy.</remarks>
public abstract class ReplicationResource : Resource, IResourceWithConnectionString
{
    private protected ReplicationResource(string name)
        : base(name)
    {
    }

    /// <summary>Gets the nodes in the order of their ids. There are none in publish mode.</summary>
    public IReadOnlyList<IResourceWithEndpoints> Nodes { get; internal set; } = [];

    /// <summary>Gets the nodes' gRPC addresses, separated by commas.</summary>
    public ReferenceExpression ConnectionStringExpression => PublishedEndpoints is { } parameter
        ? ReferenceExpression.Create($"{parameter}")
        : NodeSettings.List(Nodes, withIds: false);

    internal ParameterResource? PublishedEndpoints { get; set; }

    /// <summary>Gets or sets the full path above the nodes' directories; null if the data is not kept.</summary>
    internal string? DataDirectory { get; set; }

    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() =>
        [new("Endpoints", ConnectionStringExpression)];
}
