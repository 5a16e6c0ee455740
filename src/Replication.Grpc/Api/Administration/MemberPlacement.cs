using System.Collections.Concurrent;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Replication.Access;
using Replication.Access.Rules;
using Replication.Grpc.Authorization;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Api;

/// <summary>Applies residency rules to members, by the region in each one's own certificate.</summary>
internal sealed class MemberPlacement(GrpcTransportOptions options, TlsSettings tls, Guid cluster, TimeProvider time)
{
    private readonly ConcurrentDictionary<NodeId, string?> _regions = new();

    /// <summary>Records the region of a peer from its verified certificate.</summary>
    public void Observe(NodeId peer, X509Certificate2 certificate) =>
        _regions[peer] = Principal.FromCertificate(certificate).Region;

    /// <summary>Tells why a write may not be replicated; null if it may. This catches founding members, and those that
    /// are older than the rule. A peer that was never reached does not count, so that it cannot stop writes.</summary>
    public string? FindProblem(IServedHost? host, string group, string[] allowed)
    {
        foreach ((NodeId peer, string? region) in _regions)
        {
            if (!ResidencyRule.Permits(allowed, region) && host?.Groups.Contains(group) == true
                && host.StatusOf(group).Raft.Membership.Find(peer) is { HoldsData: true })
            {
                return $"{AccessCheck.PlacementProblem(region)}, but member {peer} would store a copy. Replace it";
            }
        }

        return null;
    }

    /// <summary>Tells whether a connected peer could be added to a group. An unknown region meets no rule.</summary>
    public bool Allows(AccessPolicy policy, string group, NodeId peer) =>
        Allows(policy, group, _regions.GetValueOrDefault(peer));

    public static bool Allows(AccessPolicy policy, string group, string? region) =>
        policy.AllowsPlacement(group, KeyRange.All, region) && policy.AllowsEgress(group, KeyRange.All, region);

    public async Task DemandAsync(
        Caller caller, string group, Membership current, MembershipChange change, string operation,
        CancellationToken token)
    {
        AccessPolicy policy = caller.Access.Policy;
        if (policy.AllowsPlacement(group, KeyRange.All, null) && policy.AllowsEgress(group, KeyRange.All, null))
        {
            return;
        }

        foreach (ClusterMember member in change.Voters.Where(voter => !voter.IsWitness).Concat(change.Learners))
        {
            if (!Uri.TryCreate(current.Find(member.NodeId)?.Address, UriKind.Absolute, out Uri? known)
                || known != member.Address)
            {
                string? region = options.UsesTls ? await ReadRegionAsync(member, token).ConfigureAwait(false) : null;
                RouteCall call = new(caller, null, $"{operation} +{member.NodeId}");
                call.DemandPlacement(group, region);
                if (!policy.AllowsEgress(group, KeyRange.All, region))
                {
                    throw call.Deny(group, $"a residency rule forbids egress to its region ({region ?? "none"})");
                }
            }
        }
    }

    private async Task<string?> ReadRegionAsync(ClusterMember member, CancellationToken token)
    {
        Uri address = GrpcTransportOptionsValidation.AddressOf(options, member);
        using CancellationTokenSource limit = new(options.ConnectTimeout, time);
        using CancellationTokenRegistration link = token.Register(limit.Cancel);
        try
        {
            using Socket socket = await SocketConnector
                .ConnectAsync(address.Host, address.Port, HostResolver.Default, 0, limit.Token).ConfigureAwait(false);
            using var secured = (SslStream)await HandshakeStream.AuthenticateAsync(
                new NetworkStream(socket), tls.ToNode(address.Host, new(cluster, member.NodeId)), limit.Token)
                .ConfigureAwait(false);
            return Principal.FromCertificate((X509Certificate2)secured.RemoteCertificate!).Region;
        }
        catch (Exception e) when (!token.IsCancellationRequested
            && e is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            throw new RpcException(new Status(
                StatusCode.Unavailable,
                $"A residency rule applies, so node {member.NodeId} must be running at {address.Authority} to prove "
                    + $"its region: {e.Message}"));
        }
    }
}
