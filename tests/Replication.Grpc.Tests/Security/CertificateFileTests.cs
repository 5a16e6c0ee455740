using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Security;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Security;

[Trait("Size", "Large")]
public sealed class CertificateFileTests : IDisposable
{
    private const string Password = "pass word";
    private readonly string _folder = Directory.CreateTempSubdirectory("replication-tls-").FullName;
    private readonly TestAuthority _root = new();
    private readonly TestAuthority _issuer;
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);

    public CertificateFileTests() => _issuer = new TestAuthority("intermediate", _root);

    public void Dispose()
    {
        _issuer.Dispose();
        _root.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Theory]
    [InlineData("chain")]
    [InlineData("one file, reversed, UTF-16")]
    [InlineData("encrypted")]
    [InlineData("pfx")]
    public async Task Peers_and_clients_present_their_chains(string format)
    {
        ClusterMember[] members = TestCluster.OnLoopback(2, "https");
        await using TestNode one = await new TestNode(1, members, options =>
            (options.CertificateFiles, options.RequireClientCertificate) = (Save("one", Issue(1), format), true))
            .StartAsync();
        await using TestNode two = await new TestNode(2, members, options =>
        {
            options.Certificate = Issue(2);
            options.IntermediateCertificates.Add(_issuer.Certificate);
            options.Authorities.Add(_root.Certificate);
            options.RequireClientCertificate = true;
        }).StartAsync();
        await Task.WhenAll(one.ConnectedTo(2), two.ConnectedTo(1));

        one.Transport.Services.Serve(new MemoryHost(1, 1), CancellationToken.None);
        using ReplicationClient client = new(ClientOptions(one, Save("client", _issuer.Issue([]), format)));
        Assert.Equal([MemoryHost.Group], await client.GetGroupsAsync());
    }

    [Fact]
    public void An_unusable_certificate_is_refused_at_start_with_the_reason()
    {
        X509Certificate2 good = Issue(1);
        string pem = good.ExportCertificatePem();
        Refused("expired at", _issuer.IssueNode(MemoryJudge.Cluster, 1, isExpired: true));
        Refused("serverAuth and", _issuer.Issue([TestAuthority.NodeUri(MemoryJudge.Cluster, 1)], forServers: false));
        Refused("Supply its intermediates", good, files => files.CertificatePath = Write("leaf", pem));
        Refused("incomplete", good, files => File.AppendAllText(files.AuthorityPath!, "\n" + pem[..99]));
        Refused("holds no certificate", good, files => files.AuthorityPath = Write("empty", ""));
        Refused("other.key", good, files => files.KeyPath = Save("other", Issue(1)).KeyPath);
        Refused("private key is missing", good, files => files.KeyPath = null);
        Refused("no password is set", good, files => files.PasswordPath = null, "encrypted");
        Refused("password", good, files => files.PasswordPath = Write("wrong", "x"), "encrypted");
        Refused("password", good, files => files.Password = "x", "pfx");
        Refused("--certificate-password-file", good, files => files.Password = null, "pfx");
        _issuer.Extensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.NonRepudiation, false));
        Refused("digitalSignature", Issue(1));
    }

    [Fact]
    public async Task A_node_takes_renewed_files_and_ignores_broken_ones()
    {
        (X509Certificate2 first, X509Certificate2 renewed) = (Issue(1), Issue(1));
        CertificateFiles files = Save("node", first);
        await using TestNode node = await Node(files).StartAsync();
        ClientTls client = new(ClientOptions(node, Save("client", Issue(9))), _time, NullLogger.Instance);

        // The renewal is half done: the key is still the old one.
        File.Copy(Save("next", renewed).CertificatePath!, files.CertificatePath!, overwrite: true);
        Assert.False(await node.Transport.ReloadCertificatesAsync());
        await node.Log.LineAsync(2023, "node.key");
        Save("node", Issue(2));
        Assert.False(await node.Transport.ReloadCertificatesAsync());
        Assert.Equal(first.Thumbprint, (await HandshakeAsync(node, client)).Server);

        Save("node", renewed);
        X509Certificate2 renewedClient = Issue(9);
        Save("client", renewedClient);
        _time.Advance(CertificateMonitor.Interval);
        await node.Log.LineAsync(2022, renewed.SerialNumber);
        Assert.Equal((renewed.Thumbprint, renewedClient.Thumbprint), await HandshakeAsync(node, client));
    }

    [Fact]
    public async Task A_node_warns_before_its_chain_expires()
    {
        await using TestNode node = await Node(Save("node", Issue(1))).StartAsync();

        // Lines are logged in order, so a warning at start would come before this error.
        Write("node", "");
        await node.Transport.ReloadCertificatesAsync();
        await node.Log.LineAsync(2023);
        Assert.Empty(node.Log.Lines(2024));
        _time.Advance(TimeSpan.FromDays(13));
        await node.Log.LineAsync(2024, "CN=leaf");
        _time.Advance(TimeSpan.FromDays(8));
        await node.Log.LineAsync(2025, "CN=leaf");
        await node.Log.LineAsync(2024, "CN=test root");
    }

    [Theory]
    [InlineData("chain")]
    [InlineData("pfx")]
    public void A_damaged_file_gives_an_error_that_names_it_or_a_certificate_with_its_key(string format)
    {
        CertificateFiles files = Save("node", Issue(1), format);
        byte[] whole = File.ReadAllBytes(files.CertificatePath!);
        Random random = new(50);
        for (int i = 0; i < 40; i++)
        {
            byte[] damaged = whole[..(i % 2 == 0 ? whole.Length : random.Next(1, whole.Length))];
            damaged[random.Next(damaged.Length)] ^= (byte)(1 << random.Next(8));
            File.WriteAllBytes(files.CertificatePath!, damaged);
            try
            {
                Assert.NotNull(new CertificateSource(new(null, [], []), files, _ => { }, NullLogger.Instance)
                    .Current.Context);
            }
            catch (ArgumentException e)
            {
                Assert.Contains(files.CertificatePath!, e.Message, StringComparison.Ordinal);
            }
        }
    }

    private static ReplicationClientOptions ClientOptions(TestNode node, CertificateFiles files) => new()
    {
        Endpoints = { node.Transport.Address! },
        ClusterId = MemoryJudge.Cluster,
        CertificateFiles = files,
        ConnectTimeout = Wait.Patience,
        CallTimeout = Wait.Patience,
    };

    private static async Task<(string Server, string Client)> HandshakeAsync(TestNode node, ClientTls client)
    {
        using TcpClient socket = await RawPeer.ConnectAsync(node.Transport.Address!);
        await using var tls = (SslStream)await client.SecureAsync(socket.GetStream(), "127.0.0.1", default);
        return (tls.RemoteCertificate!.GetCertHashString(), tls.LocalCertificate!.GetCertHashString());
    }

    private X509Certificate2 Issue(int node) => _issuer.IssueNode(MemoryJudge.Cluster, node);

    private TestNode Node(CertificateFiles files) =>
        new(1, TestCluster.OnLoopback(1, "https"),
            options => (options.CertificateFiles, options.RequireClientCertificate) = (files, false), time: _time);

    private void Refused(
        string reason, X509Certificate2 leaf, Action<CertificateFiles>? change = null, string format = "chain")
    {
        CertificateFiles files = Save("node", leaf, format);
        change?.Invoke(files);
        Assert.Contains(reason, Assert.Throws<ArgumentException>(() => Node(files)).Message, StringComparison.Ordinal);
    }

    private CertificateFiles Save(string name, X509Certificate2 leaf, string format = "chain")
    {
        using ECDsa key = leaf.GetECDsaPrivateKey()!;
        (string own, string issuer) = (leaf.ExportCertificatePem(), _issuer.Certificate.ExportCertificatePem());
        PbeParameters encryption = new(PbeEncryptionAlgorithm.Aes256Cbc, HashAlgorithmName.SHA256, 10);
        CertificateFiles files = new()
        {
            CertificatePath = Write(name, $"{own}\n{issuer}\n"),
            AuthorityPath = Write($"{name}.ca", _root.Certificate.ExportCertificatePem()),
        };
        switch (format)
        {
            case "chain":
                files.KeyPath = Write($"{name}.key", key.ExportPkcs8PrivateKeyPem());
                break;
            case "encrypted":
                files.KeyPath = Write($"{name}.key", key.ExportEncryptedPkcs8PrivateKeyPem(Password, encryption));
                files.PasswordPath = Write($"{name}.password", Password + "\r\n");
                break;
            case "pfx":
                X509Certificate2Collection chain = [leaf, _issuer.Certificate];
                File.WriteAllBytes(files.CertificatePath, chain.ExportPkcs12(encryption, Password));
                File.WriteAllBytes(files.AuthorityPath, _root.Certificate.RawData);
                files.Password = Password;
                break;
            default:
                File.WriteAllText(
                    files.CertificatePath, $"{key.ExportECPrivateKeyPem()}\r\n{issuer}\r\n{own}", Encoding.Unicode);
                break;
        }

        return files;
    }

    private string Write(string name, string text)
    {
        string path = Path.Combine(_folder, name);
        File.WriteAllText(path, text);
        return path;
    }
}
