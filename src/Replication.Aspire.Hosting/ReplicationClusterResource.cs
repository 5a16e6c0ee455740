namespace Aspire.Hosting.ApplicationModel;

/// <summary>A cluster whose nodes are processes of the <c>replication</c> tool.</summary>
public sealed class ReplicationClusterResource : ReplicationResource
{
    internal ReplicationClusterResource(string name)
        : base(name)
    {
    }

    internal List<string> Stores { get; } = [];

    internal List<string> Logs { get; } = [];
}
