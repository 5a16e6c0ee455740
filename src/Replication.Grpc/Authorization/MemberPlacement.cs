using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Replication.Access;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Kv;
using Replication.Raft.Members;
using Replication.Storage.Identity;

namespace Replication.Grpc.Authorization;

/// <summary>Applies placement rules to new members, by the region in each one's own certificate.</summary>
internal sealed class MemberPlacement(GrpcTransportOptions options, TlsSettings tls, Guid cluster, TimeProvider time)
{
    public async Task DemandAsync(
        Caller caller, string group, Membership current, MembershipChange change, CancellationToken token)
    {
        if (caller.Access.Policy.AllowsPlacement(group, KeyRange.All, region: null))
        {
            return;
        }

        foreach (ClusterMember member in change.Voters.Where(voter => !voter.IsWitness).Concat(change.Learners))
        {
            if (!Uri.TryCreate(current.Find(member.NodeId)?.Address, UriKind.Absolute, out Uri? known)
                || known != member.Address)
            {
                string? region = options.UsesTls ? await ReadRegionAsync(member, token).ConfigureAwait(false) : null;
                new RouteCall(caller, null, $"Membership/ChangeMembers +{member.NodeId}")
                    .DemandPlacement(group, region);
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
                $"A placement rule applies, so node {member.NodeId} must be running at {address.Authority} to prove "
                    + $"its region: {e.Message}"));
        }
    }
}
