using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Etcd;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Authorization;
using Replication.Grpc.Tests.Etcd;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Telemetry;
using Replication.Hosting;
using static Grpc.Health.V1.Health;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class SecretFindingTests : IDisposable
{
    private const string Policy = """
        version: 1
        principals: {root: [{certificate: "urn:root"}], app: [{certificate: "urn:app"}]}
        rules:
          - {principals: [root], stores: ["*"], allow: [read, write, admin]}
          - {principals: [app], stores: [kv], allow: [read]}
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("secrets-");
    private readonly TestAuthority _authority = new();
    private readonly Guid _id = Guid.NewGuid();

    public void Dispose()
    {
        _authority.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Each_file_that_would_stop_a_start_is_a_finding_and_a_metric_until_it_is_back()
    {
        using TestIssuer issuer = new();
        Replace("policy", Policy);
        Replace("token-keys", issuer.Pem);
        Replace("etcd-passwords", "");
        await using TestCluster cluster = await StartAsync(access =>
        {
            (access.PolicyFile, access.TokenKeysFile) = (PathOf("policy"), PathOf("token-keys"));
            (access.TokenIssuer, access.TokenAudience) = ("idp", "store");
        });
        await using EtcdServer etcd = await EtcdServer.StartAsync(
            cluster[1], new() { Listen = EtcdCluster.AnyPort, PasswordFile = PathOf("etcd-passwords") });
        using ReplicationClient root = Connect(cluster, "urn:root"), app = Connect(cluster, "urn:app");
        using Measurements metrics = new(_id);
        string[] kinds = ["certificate", "encryption-key", "etcd-passwords", "policy", "token-keys"];
        var originals = kinds.ToDictionary(kind => kind, kind => File.ReadAllText(PathOf(kind)));
        await UntilUnusableAsync([]);

        // This is a valid key file, but not the node's.
        Array.ForEach(kinds, kind => Replace(kind, new('a', 64)));

        await UntilUnusableAsync(kinds);
        string[] found = await EvidenceAsync(root);
        Assert.All(kinds, kind => Assert.Single(found, text => text.Contains(PathOf(kind), StringComparison.Ordinal)));
        string[] redacted = await EvidenceAsync(app);
        Assert.Equal(kinds.Length, redacted.Count(text => text.EndsWith("has the reason.", StringComparison.Ordinal)));

        Array.ForEach(kinds, kind => Replace(kind, originals[kind]));
        await UntilUnusableAsync([]);
        Assert.Empty(await EvidenceAsync(root));

        Task UntilUnusableAsync(string[] expected) => Wait.UntilAsync(async () =>
        {
            await cluster.Transports[1].ReloadAsync();
            Dictionary<string, double> gauge = metrics.Gauge(MetricNames.StartupFileUnusable, 1);
            return kinds.Where(kind => gauge[kind] == 1).SequenceEqual(expected);
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_idle_stream_does_not_keep_a_connection_open_beyond_its_certificate(bool onEtcdPort)
    {
        FastTimers clock = new();
        await using TestCluster cluster = await StartAsync(time: clock);
        await using EtcdServer etcd = await EtcdServer.StartAsync(cluster[1], new() { Listen = EtcdCluster.AnyPort });
        using X509Certificate2 own = _authority.Issue([]);
        using SocketsHttpHandler http = new() { UseProxy = false };
        http.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => own;
        http.SslOptions.RemoteCertificateValidationCallback =
            (_, certificate, _, _) => certificate?.Issuer == _authority.Certificate.Subject;
        using GrpcChannel channel = GrpcChannel.ForAddress(
            onEtcdPort ? etcd.Address : cluster.Transports[1].Address!, new() { HttpClient = new(http) });
        using var watch = new HealthClient(channel).Watch(new());
        Assert.True(await watch.ResponseStream.MoveNext());

        clock.Shift = _authority.Validity;

        await Assert.ThrowsAsync<RpcException>(
            () => watch.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
    }

    private static async Task<string[]> EvidenceAsync(
        ReplicationClient client, FindingKind kind = FindingKind.UnusableStartupFile) =>
        [.. (await client.ExamineAsync()).Findings.Where(each => each.Kind == kind).Select(each => each.Evidence)];

    private async Task<TestCluster> StartAsync(Action<AccessOptions>? configure = null, TimeProvider? time = null)
    {
        Replace("certificate", _authority.Certificate.ExportCertificatePem());
        TestCluster cluster = new(TestCluster.OnLoopback(1, "https"))
        {
            Id = _id,
            TransportTime = time,
            Define = node => node.Options.KeyWrapper = KeyFile.Create(PathOf("encryption-key")),
            ConfigureTransport = (node, options) =>
            {
                options.Certificate = _authority.IssueNode(_id, node);
                options.CertificateFiles = new() { AuthorityPath = PathOf("certificate") };
                options.RequireClientCertificate = false;
                configure?.Invoke(options.Access);
            },
        };
        await cluster.StartNodesAsync(1);
        return cluster;
    }

    private ReplicationClient Connect(TestCluster cluster, string name) => new(new ReplicationClientOptions
    {
        Endpoints = { cluster.Transports[1].Address! },
        ClusterId = _id,
        Authorities = { _authority.Certificate },
        Certificate = _authority.Issue([name]),
        ConnectTimeout = Wait.Patience,
    });

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);

    private void Replace(string name, string text)
    {
        File.WriteAllText(PathOf("next"), text);
        new PhysicalFileSystem(_folder.FullName).Rename("next", name);
    }
}
