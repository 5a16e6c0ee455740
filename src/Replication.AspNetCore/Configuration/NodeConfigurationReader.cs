using System.Diagnostics.CodeAnalysis;
using System.Net;
using Microsoft.Extensions.Configuration;
using Replication.Backup;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Kv;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using static Replication.Configuration.ConfigurationReader;

namespace Replication.Configuration;

/// <summary>Reads the options of a node from configuration.</summary>
internal static class NodeConfigurationReader
{
    private const string MembersForm = """node ids from 1 with addresses, such as { "1": "https://node1:7001" }""";

    [DynamicDependency(Bound, typeof(ReplicaHostOptions))]
    [DynamicDependency(Bound, typeof(NodeId))]
    [DynamicDependency(Bound, typeof(CopyRule))]
    [DynamicDependency(Bound, typeof(KeyValueLimits))]
    [DynamicDependency(Bound, typeof(BackupScheduleOptions))]
    [DynamicDependency(Bound, typeof(StandbyOptions))]
    [DynamicDependency(Bound, typeof(IDictionary<string, string>))]
    [DynamicDependency(Bound, typeof(KeyValueEngineOptions))]
    [DynamicDependency(Bound, typeof(KeyValueStoreOptions))]
    [DynamicDependency(Bound, typeof(IDictionary<string, CopyRule>))]
    [DynamicDependency(Bound, typeof(IDictionary<string, KeyValueStoreOptions>))]
    [DynamicDependency(Bound, typeof(GrpcTransportOptions))]
    [DynamicDependency(Bound, typeof(AccessOptions))]
    [DynamicDependency(Bound, typeof(CertificateFiles))]
    [DynamicDependency(Bound, typeof(IPEndPoint))]
    [DynamicDependency(Bound, typeof(IDictionary<NodeId, Uri>))]
    public static void Read(IConfiguration configuration, ReplicationNodeOptions options) => ReadKeys(
        configuration,
        ("ClusterName", key => options.ClusterName = Text(key)),
        ("NodeId", key => options.NodeId = Number(key, Text(key), 1, "a node id from 1")),
        ("DataDirectory", key => options.DataDirectory = Text(key)),
        ("Join", key => options.Join = Flag(key)),
        ("StopApplicationOnFault", key => options.StopApplicationOnFault = Flag(key)),
        ("Host", key => BindHost(key, options.Host)),
        ("Transport", key => Bind(key, options.Transport)),
        ("Members", key => Members(key, options.Transport.UsesTls).ToList().ForEach(options.Members.Add)));

    // The binder also calls the setters of options that the section does not name.
    private static void BindHost(IConfigurationSection section, ReplicaHostOptions host)
    {
        bool hasLogLimit = host.HasLogLimit || section.GetSection(nameof(host.LogBytesMax)).Exists();
        Bind(section, host);
        host.HasLogLimit = hasLogLimit;
    }

    private static IEnumerable<ClusterMember> Members(IConfigurationSection section, bool usesTls) =>
        Entries(section).SelectMany(entry => entry.Value?.Contains('=', StringComparison.Ordinal) == true
            ? Items(entry).Select(item => item.Split('=', StringSplitOptions.TrimEntries) is [var id, var address]
                ? new ClusterMember(MemberId(entry, id), Address(entry, address, usesTls))
                : throw Invalid(entry, "ID=ADDRESS pairs, separated by commas"))
            : [Member(entry, usesTls)]);

    private static ClusterMember Member(IConfigurationSection entry, bool usesTls)
    {
        NodeId id = MemberId(entry, entry.Key);
        if (!entry.GetChildren().Any())
        {
            return new ClusterMember(id, Address(entry, Text(entry), usesTls));
        }

        Uri? address = null;
        (int priority, string region, bool isWitness) = (1, "", false);
        ReadKeys(
            entry,
            ("Address", key => address = Address(key, Text(key), usesTls)),
            ("Priority", key => priority = Number(key, Text(key), 0, "a number from 0")),
            ("Region", key => region = Text(key)),
            ("IsWitness", key => isWitness = Flag(key)));
        return address is null
            ? throw Invalid(entry, "an Address")
            : new ClusterMember(id, address, priority) { Region = region, IsWitness = isWitness };
    }

    private static NodeId MemberId(IConfigurationSection key, string text) => new(Number(key, text, 1, MembersForm));
}
