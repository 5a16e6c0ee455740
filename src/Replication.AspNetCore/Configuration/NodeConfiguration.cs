using System.Net;
using Microsoft.Extensions.Configuration;
using Replication.Grpc;
using Replication.Grpc.Settings;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Settings;

namespace Replication.Configuration;

/// <summary>Reads the options of a node from an application's configuration.</summary>
internal sealed class NodeConfiguration(ReplicationNodeOptions options) : INodeSettings
{
    // Only the tool has these. An application declares its groups, its logging and its HTTP endpoints in code.
    private static readonly string[] ToolOnly =
    [
        "Stores", "Logs", "Http", "LogLevel", "WaitForBootstrap", "ExitWithInput", "Endpoints", "Token",
        "TokenFile", "Groups", "ChangeTimeout", "Etcd", "EtcdStore", "EtcdAdvertise", "EtcdPasswords",
        "EtcdTokenLifetime", "BackupS3Endpoint", "BackupS3Region", "BackupS3SingleWriter", "HttpAnonymous",
    ];

    private static readonly Setting<NodeConfiguration>[] Table =
    [
        .. NodeSettingTable<NodeConfiguration>.Identity,
        .. NodeSettingTable<NodeConfiguration>.Security,
        .. NodeSettingTable<NodeConfiguration>.Tuning,
        new("StopApplicationOnFault", (s, t) => s.Options.StopApplicationOnFault = SettingText.Flag(t)),
        new("VersionWindow", (s, t) => s.Host.Engine.VersionWindow = Quantities.Duration(t)),
        .. ToolOnly.Select(Setting<NodeConfiguration>.Ignored),
    ];

    public ReplicaHostOptions Host => Options.Host;

    public GrpcTransportOptions Transport => Options.Transport;

    public CertificateFiles Certificates => Transport.CertificateFiles ??= new();

    public string DefaultScheme => Transport.UsesTls ? "https" : "http";

    public IPEndPoint? Listen { get => Transport.Listen; set => Transport.Listen = value!; }

    public string ClusterName { set => Options.ClusterName = value; }

    public int NodeId { set => Options.NodeId = value; }

    public string DataDirectory { set => Options.DataDirectory = value.Trim(); }

    public bool Join { set => Options.Join = value; }

    public RegionPriorities? RegionPriorities { get; set; }

    private ReplicationNodeOptions Options => options;

    public void Read(IConfiguration section)
    {
        Table.Read(section, this);
        Options.IgnoredKeys.AddRange(
            ToolOnly.Select(section.GetSection).Where(key => key.Exists()).Select(key => key.Path));
        foreach ((int index, ClusterMember ranked) in RegionPriorities?.Rank([.. Options.Members]).Index() ?? [])
        {
            Options.Members[index] = ranked;
        }
    }

    public void AddMember(ClusterMember member) => Options.Members.Add(member);

    public void ClearMembers() => Options.Members.Clear();
}
