using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Storage.Identity;

namespace Replication.Configuration;

/// <summary>Validates a node's options, and fills in those that follow from the others.</summary>
internal static class NodeDefaults
{
    public static void Apply(ReplicationNodeOptions options, IHostEnvironment environment, string? section)
    {
        Require(
            options.Host.ClusterId == Guid.Empty && options.Host.NodeId.IsNone,
            "Set ClusterName and NodeId instead of Host:ClusterId and Host:NodeId.");
        Require(!string.IsNullOrWhiteSpace(options.DataDirectory), "DataDirectory is empty.");
        options.DataDirectory = Path.GetFullPath(options.DataDirectory, environment.ContentRootPath);
        Grpc.AccessOptions access = options.Transport.Access;
        (access.PolicyFile, access.TokenKeysFile) = (Resolve(access.PolicyFile), Resolve(access.TokenKeysFile));
        if (options.IsStandalone)
        {
            Require(
                environment.IsDevelopment(),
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
            (options.Host.ClusterId, options.Host.NodeId) = (ClusterIdOf(options.ClusterName!), self!.NodeId);
            foreach (ClusterMember member in options.Members)
            {
                Require(
                    Grpc.GrpcTransportOptionsValidation.RefusalOf(options.Transport, member) is null,
                    $"Member {member.NodeId} has the address {member.Address}. Use https addresses with "
                    + "Transport:CertificateFiles, or http addresses without. Beyond loopback, http also needs "
                    + "Transport:AllowPlaintextBeyondLoopback, which lets anyone on the network change everything.");
            }

            IPEndPoint listen = options.HasListenAddress ? options.Transport.Listen : new(InterfaceOf(self.Address), 0);
            options.Transport.Listen = listen.Port == 0 ? new IPEndPoint(listen.Address, self.Address.Port) : listen;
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

    // Data directories and certificates hold the result, so this function must never change.
    private static Guid ClusterIdOf(string name) => Guid.TryParse(name, out Guid id)
        ? id
        : new Guid(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 16), bigEndian: true);

    // As in Kestrel, a host name means all interfaces: locally it may resolve to loopback, or not at all.
    private static IPAddress InterfaceOf(Uri address) =>
        IPAddress.TryParse(address.DnsSafeHost, out IPAddress? ip) ? ip
        : address.IsLoopback ? IPAddress.Loopback
        : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any
        : IPAddress.Any;
}
