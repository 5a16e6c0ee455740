using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Security;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Security;

public class CertificateDownloadTests
{
    [Fact]
    public async Task Nobody_follows_the_issuer_CRL_or_OCSP_URLs_of_a_certificate()
    {
        using TcpListener mock = new(IPAddress.Loopback, 0);
        mock.Start();
        string[] urls = [$"http://{mock.LocalEndpoint}/"];
        using TestAuthority ours = new();
        using TestAuthority foreign = new("foreign");
        foreign.Extensions.Add(new X509AuthorityInformationAccessExtension(urls, urls));
        foreign.Extensions.Add(CertificateRevocationListBuilder.BuildCrlDistributionPointExtension(urls));
        ClusterMember[] members = TestCluster.OnLoopback(2, "https");

        // Node 1 sees an unknown issuer both when it dials and when it accepts.
        await using TestNode one = await Node(1, ours).StartAsync();
        await using TestNode two = await Node(2, foreign).StartAsync();
        await one.Log.LineAsync(2020, "no trusted authority");
        await one.Log.LineAsync(2021, "no trusted authority");

        // The client knows neither the server's issuer nor its own.
        ReplicationClientOptions options = new() { Certificate = foreign.Issue([]), ClusterId = MemoryJudge.Cluster };
        ClientTls client = new(options, TimeProvider.System, NullLogger.Instance);
        using TcpClient socket = await RawPeer.ConnectAsync(members[1].Address);
        await Assert.ThrowsAsync<AuthenticationException>(
            () => client.SecureAsync(socket.GetStream(), "127.0.0.1", default));

        Assert.False(mock.Pending());

        TestNode Node(int id, TestAuthority issuer) => new(id, members, settings =>
        {
            settings.Certificate = issuer.IssueNode(MemoryJudge.Cluster, id);
            settings.Authorities.Add(ours.Certificate);
            settings.Authorities.Add(issuer.Certificate);
            settings.RequireClientCertificate = false;
        });
    }
}
