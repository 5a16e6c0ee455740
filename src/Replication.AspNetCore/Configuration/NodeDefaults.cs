using Microsoft.Extensions.Hosting;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Raft.Quorums;
using Replication.Storage.Identity;

namespace Replication.Configuration;

/// <summary>Validates a node's options, and fills in those that follow from the others.</summary>
internal static class NodeDefaults
{
    public static void Apply(ReplicationNodeOptions options, IHostEnvironment environment, string? section)
    {
        if (options.IsInMemory)
        {
            Isolate(options);
        }

        Require(
            options.Host.ClusterId == Guid.Empty && options.Host.NodeId.IsNone,
            "Set ClusterName and NodeId instead of Host:ClusterId and Host:NodeId.");
        Require(!string.IsNullOrWhiteSpace(options.DataDirectory), "DataDirectory is empty.");
        options.DataDirectory = Path.GetFullPath(options.DataDirectory, environment.ContentRootPath);
        Grpc.AccessOptions access = options.Transport.Access;
        (access.PolicyFile, access.TokenKeysFile) = (Resolve(access.PolicyFile), Resolve(access.TokenKeysFile));
        if (options.Host.Backup.IsDirectory)
        {
            options.Host.Backup.To = Resolve(options.Host.Backup.To);
        }

        if (options.IsStandalone)
        {
            Require(
                options.IsInMemory || environment.IsDevelopment(),
                "Set ClusterName, NodeId and Members. A node runs without them only in the Development environment, "
                + $"and this is '{environment.EnvironmentName}'.");
            (options.Host.ClusterId, options.Host.NodeId) = (StandaloneNode.ClusterId, StandaloneNode.Id);
        }
        else
        {
            Require(!string.IsNullOrWhiteSpace(options.ClusterName), "ClusterName is missing.");
            Require(options.NodeId > 0, "NodeId is missing. Set it to this node's id in Members.");
            Require(
                options.Members.DistinctBy(member => member.NodeId).Count() == options.Members.Count
                    && options.Members.DistinctBy(member => member.Address).Count() == options.Members.Count,
                "Members repeats an id or an address: "
                + $"{string.Join(", ", options.Members.Select(member => $"{member.NodeId}={member.Address}"))}.");
            ClusterMember? self = options.Members.FirstOrDefault(member => member.NodeId.Value == options.NodeId);
            Require(self is not null, $"Members has no entry for this node, whose NodeId is {options.NodeId}.");
            options.Host.ClusterId = Grpc.NodeSettingKeys.ClusterIdOf(options.ClusterName!);
            options.Host.NodeId = self!.NodeId;
            foreach (ClusterMember member in options.Members)
            {
                Require(
                    Grpc.GrpcTransportOptionsValidation.RefusalOf(options.Transport, member) is null,
                    $"Member {member.NodeId} has the address {member.Address}. Use https addresses with "
                    + "Transport:CertificateFiles, or http addresses without. Beyond loopback, http also needs "
                    + "Transport:AllowPlaintextBeyondLoopback, which lets anyone on the network change everything.");
            }

            options.Transport.Listen = Grpc.NodeSettingKeys.ListenAddress(
                options.HasListenAddress ? options.Transport.Listen : null, self.Address);
        }

        List<string> failures = ReplicaHostOptionsValidator.Check(options.Host);
        Require(failures.Count == 0, string.Join(' ', failures));

        string? Resolve(string? path) =>
            string.IsNullOrWhiteSpace(path) ? path : Path.GetFullPath(path, environment.ContentRootPath);

        void Require(bool condition, string message)
        {
            if (!condition)
            {
                throw new InvalidOperationException($"Configuration section '{section}' is invalid. {message}");
            }
        }
    }

    private static void Isolate(ReplicationNodeOptions options)
    {
        (options.ClusterName, options.NodeId, options.Join) = (null, 0, false);
        options.Members.Clear();
        options.Transport = new();

        // One node cannot meet a rule for several, and has no other clock to drift from.
        options.Host.CommitRule = CopyRule.Majority;
        options.Host.GroupCommitRules.Clear();
        options.Host.SelfHealing = SelfHealingMode.Off;
        options.Host.LeaseDuration = TimeSpan.Zero;
        options.Host.ClockDriftMax = 0;

        // A test must not write to the location of the real cluster.
        options.Host.Backup.To = null;
    }
}
