using System.Net;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication;

/// <summary>The options of <c>AddReplicationNode</c>. Each property is also a configuration key.</summary>
public sealed class ReplicationNodeOptions
{
    private readonly IPEndPoint _defaultListen;

    /// <summary>Creates the default options.</summary>
    public ReplicationNodeOptions() => _defaultListen = Transport.Listen;

    /// <summary>Gets or sets the cluster's name: case-sensitive, equal on all nodes and permanent. The cluster id is
    /// derived from it. A name that is a UUID is the cluster id itself.</summary>
    public string? ClusterName { get; set; }

    /// <summary>Gets or sets this node's id in <see cref="Members"/>, from 1. By default the host name decides.
    /// </summary>
    /// <remarks>A node that is added later may get another id, which <see cref="ReplicaHost.NodeId"/> gives.</remarks>
    public int NodeId { get; set; }

    /// <summary>Gets the founding members. Later changes are made on the running cluster; after
    /// the first start, only this node's entry is used.</summary>
    public IList<ClusterMember> Members { get; } = [];

    /// <summary>Gets or sets the data directory, relative to the content root. The default is <c>data</c>.</summary>
    public string DataDirectory { get; set; } = "data";

    /// <summary>Gets or sets whether an empty node joins an existing cluster under <see cref="NodeId"/>, which that
    /// cluster must never have used. The default is false: <c>replication node add ADDRESS</c> does not need it.
    /// </summary>
    public bool Join { get; set; }

    /// <summary>Gets or sets whether a fault stops the application with exit code 1. The default is true.</summary>
    public bool StopApplicationOnFault { get; set; } = true;

    /// <summary>Gets the timeouts and limits. Leave the cluster id and node id in them unset.</summary>
    public ReplicaHostOptions Host { get; } = new();

    /// <summary>Gets the network and TLS options. By default the node listens on its member address.</summary>
    public GrpcTransportOptions Transport { get; internal set; } = new();

    internal bool IsInMemory { get; set; }

    /// <summary>Gets or sets whether a node in memory opens no port.</summary>
    internal bool IsClosed { get; set; }

    /// <summary>Gets the configured keys that only the tool uses.</summary>
    internal List<string> IgnoredKeys { get; } = [];

    internal bool IsStandalone => ClusterName is null && NodeId == 0 && Members.Count == 0 && !Join;

    internal bool HasListenAddress => !ReferenceEquals(Transport.Listen, _defaultListen);
}
