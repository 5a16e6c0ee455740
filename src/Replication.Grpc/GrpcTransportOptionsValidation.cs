using System.Net;
using Replication.Hosting;

namespace Replication.Grpc;

/// <summary>Checks the options of a transport against each other and against the node that they are for.</summary>
internal static class GrpcTransportOptionsValidation
{
    /// <summary>Throws with the name and the value of the first setting that can't be.</summary>
    public static void Validate(GrpcTransportOptions options, NodeIdentity identity,
        IReadOnlyList<ClusterMember> members)
    {
        ValidateSettings(options);
        ValidatePeers(options, identity, members);
    }

    /// <summary>Checks what does not depend on the members.</summary>
    public static void ValidateSettings(GrpcTransportOptions options)
    {
        Between(options.ConnectTimeout, 50, 60_000, nameof(options.ConnectTimeout));
        Between(options.ReconnectDelayMin, 1, options.ReconnectDelayMax.TotalMilliseconds,
            nameof(options.ReconnectDelayMin));
        Between(options.ReconnectDelayMax, 1, 60_000, nameof(options.ReconnectDelayMax));
        Between(options.KeepAliveInterval, 1000, 60_000, nameof(options.KeepAliveInterval));
        Between(options.KeepAliveTimeout, 1000, 60_000, nameof(options.KeepAliveTimeout));
        Between(options.StopGrace, 0, 10_000, nameof(options.StopGrace));
        AtLeast(options.QueueMessagesMax, 1, nameof(options.QueueMessagesMax));
        AtLeast(options.ControlQueueBytesMax, 64 << 10, nameof(options.ControlQueueBytesMax));
        AtLeast(options.BulkQueueBytesMax, 4 << 20, nameof(options.BulkQueueBytesMax));
        AtLeast(options.MaxClientConnections, 0, nameof(options.MaxClientConnections));
        if (!options.UsesTls)
        {
            ValidatePlaintext(options);
        }

        options.Access.Validate(options.UsesTls);
        Require(
            !options.UsesTls || options.Access.HasPolicy || options.RequireClientCertificate is not null,
            "TLS is on, but no setting says which clients may connect. Set "
            + $"{nameof(options.RequireClientCertificate)} to true to admit only clients with a certificate, or to "
            + "false to let anonymous clients read and write. Or set an access policy with Access.PolicyFile "
            + "(--policy).");
    }

    private static void ValidatePeers(
        GrpcTransportOptions options, NodeIdentity identity, IReadOnlyList<ClusterMember> members)
    {
        foreach (ClusterMember member in members)
        {
            if (member.NodeId != identity.NodeId)
            {
                ValidatePeer(options, member);
            }
        }

        foreach (var (node, address) in options.PeerAddresses)
        {
            // Also of nodes that may become members later.
            ValidatePeer(options, new ClusterMember(node, address));
        }
    }

    /// <summary>Gets why a node can't be dialled; null if it can.</summary>
    public static string? RefusalOf(GrpcTransportOptions options, ClusterMember member)
    {
        Uri address = AddressOf(options, member);
        string node = member.NodeId.IsNone ? "the new node" : $"node {member.NodeId}";
        string scheme = options.UsesTls ? "https" : "http";
        if (!address.IsAbsoluteUri || address.Scheme != scheme || address.Port <= 0)
        {
            return $"The address {address} of {node} must be {scheme}://host:port, "
                + $"because {nameof(options.Certificate)} is {(options.UsesTls ? "set" : "not set")}.";
        }

        return options.UsesTls || options.AllowPlaintextBeyondLoopback || Loopback.Contains(address)
            ? null
            : $"The address {address} of {node} isn't a loopback address: set "
                + $"{nameof(options.Certificate)}, or {nameof(options.AllowPlaintextBeyondLoopback)} to allow "
                + $"unencrypted, unauthenticated access.";
    }

    /// <summary>Gets where a peer is dialled.</summary>
    public static Uri AddressOf(GrpcTransportOptions options, ClusterMember member) =>
        options.PeerAddresses.TryGetValue(member.NodeId, out Uri? other) ? other : member.Address;

    private static void ValidatePlaintext(GrpcTransportOptions options)
    {
        Require(
            options.UnboundCertificateKey is null,
            $"Certificate cannot be bound from '{options.UnboundCertificateKey}'. "
            + "Use the key CertificateFiles:CertificatePath.");
        Require(
            options.AllowPlaintextBeyondLoopback || IPAddress.IsLoopback(options.Listen.Address),
            $"{nameof(options.Listen)} {options.Listen} isn't a loopback address: set {nameof(options.Certificate)}, "
            + $"or {nameof(options.AllowPlaintextBeyondLoopback)} to allow unencrypted, unauthenticated access.");
        Require(
            options.RequireClientCertificate != true,
            $"{nameof(options.RequireClientCertificate)} is true, but "
            + $"without {nameof(options.Certificate)} there is no TLS.");
    }

    private static void ValidatePeer(GrpcTransportOptions options, ClusterMember member)
    {
        string? refusal = RefusalOf(options, member);
        Require(refusal is null, refusal ?? string.Empty);
    }

    private static void Between(TimeSpan value, double minimum, double maximum, string name) =>
        Require(
            value.TotalMilliseconds >= minimum && value.TotalMilliseconds <= maximum,
            $"{name} is {value.TotalMilliseconds} ms; it must be from {minimum} to {maximum} ms.");

    private static void AtLeast(long value, long minimum, string name) =>
        Require(value >= minimum, $"{name} is {value}; it must be at least {minimum}.");

    private static void Require(bool isTrue, string message)
    {
        if (!isTrue)
        {
            throw new ArgumentException(message);
        }
    }
}
