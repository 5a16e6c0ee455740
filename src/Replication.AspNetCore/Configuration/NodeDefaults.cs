using System.Net;
using Microsoft.Extensions.Hosting;
using Replication.Grpc.Founding;
using Replication.Grpc.Settings;
using Replication.Hosting;
using Replication.Lifetime;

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
            Require(options.NodeId >= 0, $"NodeId is {options.NodeId}; it must be at least 1.");
            Require(
                options.Members.DistinctBy(member => member.NodeId).Count() == options.Members.Count
                    && options.Members.DistinctBy(member => member.Address).Count() == options.Members.Count,
                "Members repeats an id or an address: "
                + $"{string.Join(", ", options.Members.Select(member => $"{member.NodeId}={member.Address}"))}.");
            string? problem = Locate(options);
            Require(problem is null, problem!);
            options.Host.ClusterId = ClusterText.IdOf(options.ClusterName!);
            options.Host.ClusterName = options.ClusterName;
            options.Host.NodeId = new(options.NodeId);
            foreach (ClusterMember member in options.Members)
            {
                Require(
                    Grpc.GrpcTransportOptionsValidation.RefusalOf(options.Transport, member) is null,
                    $"Member {member.NodeId} has the address {member.Address}. Use https addresses with "
                    + "Transport:CertificateFiles, or http addresses without. Beyond loopback, http also needs "
                    + "Transport:AllowPlaintextBeyondLoopback, which lets anyone on the network change everything.");
            }
        }

        List<string> failures = ReplicaHostOptionsValidator.Check(options.Host, needsNodeId: false);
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

    // Sets the node id and the listen address, or returns why it cannot. A node that is not listed needs no id.
    private static string? Locate(ReplicationNodeOptions options)
    {
        IPEndPoint? listen = options.HasListenAddress ? options.Transport.Listen : null;
        ClusterMember? self;
        try
        {
            self = options.NodeId > 0
                ? options.Members.FirstOrDefault(member => member.NodeId.Value == options.NodeId)
                : SharedSettings.FindSelf(options.Members, Dns.GetHostName(), listen);
        }
        catch (ArgumentException e)
        {
            return e.Message;
        }

        listen = self is not null ? SharedSettings.ListenAddress(listen, self.Address)
            : options.Join ? null
            : SharedSettings.ListenAddress(options.Members, listen);
        if (listen is null)
        {
            return (options.NodeId > 0
                    ? $"Members has no entry for this node, whose NodeId is {options.NodeId}."
                    : $"NodeId is missing, and Members has no entry for host '{Dns.GetHostName()}'.")
                + " A node that waits for 'replication node add' needs only Transport:Listen, and no Join.";
        }

        (options.NodeId, options.Transport.Listen) = (self?.NodeId.Value ?? options.NodeId, listen);
        return null;
    }

    private static void Isolate(ReplicationNodeOptions options)
    {
        (options.ClusterName, options.NodeId, options.Join) = (null, 0, false);
        options.Members.Clear();
        options.Transport = new() { IsClosed = options.IsClosed };

        // One node cannot meet a rule for several, and has no other clock to drift from.
        options.Host.CommitRule = CopyRule.Majority;
        options.Host.GroupCommitRules.Clear();
        options.Host.SelfHealing = SelfHealingMode.Off;
        options.Host.LeaseDuration = TimeSpan.Zero;
        options.Host.ClockDriftMax = 0;

        // A test must not write to the location of the real cluster, or need its keys.
        options.Host.Backup.To = null;
        options.Host.Standby.Clusters.Clear();
        (options.Host.Standby.Primary, options.Host.Standby.Arbiter) = (null, null);
        (options.Host.EncryptionKey, options.Host.KeyWrapper) = (null, null);
    }
}
