namespace Aspire.Hosting.ApplicationModel;

/// <summary>A cluster whose nodes are instances of a project that calls <c>AddReplicationNode</c>.</summary>
public sealed class ReplicatedProjectResource : ReplicationResource
{
    internal ReplicatedProjectResource(string name)
        : base(name)
    {
    }
}
