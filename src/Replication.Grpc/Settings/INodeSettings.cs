using System.Net;
using Replication.Hosting;

namespace Replication.Grpc.Settings;

/// <summary>What <see cref="NodeSettingTable{T}"/> sets: an application's node options, or the tool's.</summary>
internal interface INodeSettings
{
    ReplicaHostOptions Host { get; }

    GrpcTransportOptions Transport { get; }

    CertificateFiles Certificates { get; }

    /// <summary>Gets the scheme of an address that is given without one.</summary>
    string DefaultScheme { get; }

    /// <summary>Gets or sets where the node listens; null for the address of its member entry.</summary>
    IPEndPoint? Listen { get; set; }

    /// <summary>Sets the cluster's name, or its id.</summary>
    string ClusterName { set; }

    int NodeId { set; }

    string DataDirectory { set; }

    bool Join { set; }

    RegionPriorities? RegionPriorities { set; }

    void AddMember(ClusterMember member);

    void ClearMembers();
}
