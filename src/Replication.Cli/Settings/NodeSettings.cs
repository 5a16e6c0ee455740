using System.Net;
using Replication.Cli.Http;
using Replication.Grpc;
using Replication.Grpc.Settings;
using Replication.Hosting;

namespace Replication.Cli.Settings;

/// <summary>Everything a node process is told, from file, environment and command line together.</summary>
internal sealed class NodeSettings : INodeSettings
{
    /// <summary>Gets or sets where the node keeps its files.</summary>
    public string DataDirectory { get; set; } = "";

    /// <summary>Gets or sets where the node listens; null takes the address of its own member entry.</summary>
    public IPEndPoint? Listen { get; set; }

    /// <summary>Gets or sets where metrics, health checks and the dashboard are served; null for nowhere.</summary>
    public HttpAddress? Http { get; set; }

    /// <summary>Gets or sets what callers without a certificate may see there, although clients need one.</summary>
    public HttpPages HttpAnonymous { get; set; }

    /// <summary>Gets the settings of the etcd API.</summary>
    public EtcdSettings Etcd { get; } = new();

    /// <summary>Gets the members for <c>init</c>, by node.</summary>
    public SortedDictionary<int, ClusterMember> Members { get; } = [];

    /// <summary>Gets or sets in which regions leaders should be; null if members' own priorities alone count.</summary>
    public RegionPriorities? RegionPriorities { get; set; }

    /// <summary>Gets or sets whether <c>init</c> is for a node that joins a cluster which is there already.</summary>
    public bool Join { get; set; }

    /// <summary>Gets or sets whether <c>run</c> waits for a bootstrap if the node has never run.</summary>
    public bool WaitForBootstrap { get; set; }

    /// <summary>Gets or sets the cluster of which <c>recover-quorum</c> may lose data; none if it may not.</summary>
    public Guid AcceptDataLoss { get; set; }

    /// <summary>Gets or sets the names of the key-value stores.</summary>
    public IReadOnlyList<string> Stores { get; set; } = ["kv"];

    /// <summary>Gets or sets the names of the replicated logs.</summary>
    public IReadOnlyList<string> Logs { get; set; } = [];

    /// <summary>Gets the names of all stores and logs.</summary>
    public IReadOnlyList<string> Hosted => [.. Stores, .. Logs];

    /// <summary>Gets or sets whether the log is written past the page cache; null for only with one store.</summary>
    public bool? DirectLogWrites { get; set; }

    /// <summary>Gets the certificate files; none is set for plain text.</summary>
    public CertificateFiles Certificates { get; } = new();

    /// <summary>Gets or sets a client's bearer token or its file. The later setting replaces the other.</summary>
    public (string? Text, string? File) Token { get; set; }

    /// <summary>Gets the scheme of an address that is given without one.</summary>
    public string DefaultScheme =>
        (Certificates.CertificatePath ?? Certificates.AuthorityPath) is null ? "http" : "https";

    /// <summary>Gets or sets whether the process ends at once when its standard input closes.</summary>
    public bool ExitWithInput { get; set; }

    /// <summary>Gets or sets from which level on log lines go to standard error.</summary>
    public Microsoft.Extensions.Logging.LogLevel LogLevel { get; set; } =
        Microsoft.Extensions.Logging.LogLevel.Information;

    /// <summary>Gets or sets the S3-compatible service of the backup schedule.</summary>
    public string? BackupS3Endpoint { get; set; }

    /// <summary>Gets or sets the region of the schedule's bucket.</summary>
    public string? BackupS3Region { get; set; }

    public bool BackupS3SingleWriter { get; set; }

    /// <summary>Gets what <c>members</c> is told.</summary>
    public MemberSettings Change { get; } = new();

    /// <summary>Gets the settings of the host.</summary>
    public ReplicaHostOptions Host { get; } = new()
    {
        AllowSynchronousContinuations = true,
        LogFlushesMax = OperatingSystem.IsLinux() ? 4 : 1,
    };

    /// <summary>Gets the settings of the network.</summary>
    public GrpcTransportOptions Network { get; } = new();

    /// <summary>Gets, by flag, the key, variable or flag that last gave each setting. With a settings file, it
    /// also has the keys of the settings that were not given.</summary>
    public Dictionary<string, string> Origins { get; } = [];

    GrpcTransportOptions INodeSettings.Transport => Network;

    string INodeSettings.ClusterName { set => (Host.ClusterId, Host.ClusterName) = (ClusterText.IdOf(value), value); }

    int INodeSettings.NodeId { set => Host.NodeId = new(value); }

    void INodeSettings.AddMember(ClusterMember member) => Members[member.NodeId.Value] = member;

    void INodeSettings.ClearMembers() => Members.Clear();

    /// <summary>Gets members with the priorities that their groups shall go by.</summary>
    public IReadOnlyList<ClusterMember> Ranked(IEnumerable<ClusterMember> members) =>
        RegionPriorities?.Rank(members) ?? [.. members];
}
