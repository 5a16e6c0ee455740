using System.Security.Cryptography.X509Certificates;
using Replication.Backup;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Security;

public sealed class BackupAccessTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("replication-backup-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Only_operators_take_backups_over_TLS()
    {
        using TestAuthority authority = new();
        ClusterMember[] members = TestCluster.OnLoopback(2, "https");
        await using TestCluster cluster = new(members[..1])
        {
            ConfigureTransport = (node, options) =>
            {
                options.Certificate = authority.IssueNode(MemoryJudge.Cluster, node);
                options.Authorities.Add(authority.Certificate);
                options.RequireClientCertificate = false;
            },
        };
        await cluster.StartNodesAsync(1);
        long revision = (await cluster[1].KeyValueStore("kv").PutAsync("k", "v")).Revision;

        X509Certificate2?[] others =
        [
            null, authority.Issue(["urn:some:client"]), authority.IssueNode(MemoryJudge.Cluster, 1),
            authority.Issue([$"replication://{Guid.NewGuid():D}/operator"]),
        ];
        foreach (X509Certificate2? other in others)
        {
            BackupException error = await Assert.ThrowsAsync<BackupException>(() => BackUpAsync(other));
            Assert.Contains("names an operator", error.Message, StringComparison.Ordinal);
        }

        BackupInfo backup = await BackUpAsync(authority.Issue([$"replication://{MemoryJudge.Cluster:D}/operator"]));
        Assert.Equal((1, revision), (backup.Number, backup.Groups.Single().Position.Revision));

        // The first endpoint is down.
        async Task<BackupInfo> BackUpAsync(X509Certificate2? certificate)
        {
            using ReplicationClient client = new(new ReplicationClientOptions
            {
                Endpoints = { members[1].Address, members[0].Address },
                Authorities = { authority.Certificate },
                Certificate = certificate,
                ClusterId = MemoryJudge.Cluster,
                ConnectTimeout = TimeSpan.FromSeconds(20),
                CallTimeout = Wait.Patience,
            });
            return await client.BackupAsync(new DirectoryBackupStorage(_folder), new() { Groups = ["kv"] });
        }
    }
}
