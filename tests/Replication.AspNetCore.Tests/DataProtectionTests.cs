using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Grpc;

namespace Replication.AspNetCore.Tests;

public sealed class DataProtectionTests : Applications
{
    [Fact]
    public async Task Instances_that_create_their_first_keys_at_once_agree_on_one()
    {
        IHost node = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)}", (services, section) =>
        {
            // snippet: keys
            services.AddReplicationNode(section).AddKeyValueStore("orders");
            services.AddDataProtection().PersistKeysToReplication();
            // end
        });
        await node.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        byte[] first = [];
        IHost loser = BuildClient(() => first = Protector(node).Protect([1]));

        byte[] second = Protector(loser).Protect([2]);
        byte[] third = Protector(BuildClient(() => Assert.Fail("A key exists."))).Protect([3]);

        // A payload starts with four magic bytes and the id of its key.
        Assert.Single(new[] { first, second, third }.Select(payload => new Guid(payload.AsSpan(4, 16))).Distinct());
        Assert.Equal([2], Protector(node).Unprotect(second));
        Assert.Equal([1], Protector(loser).Unprotect(first));
        Assert.Equal(0, await Store(node).CountAsync());

        loser.Services.GetRequiredService<IKeyManager>().RevokeAllKeys(DateTimeOffset.UtcNow);
        Assert.Equal(
            [true, true], node.Services.GetRequiredService<IKeyManager>().GetAllKeys().Select(key => key.IsRevoked));

        // An instance that has just started looks for a key that it does not know.
        Assert.Equal([4], Protector(node).Unprotect(Protector(BuildClient(() => { })).Protect([4])));
    }

    [Theory]
    [InlineData("nothing", 1)]
    [InlineData("certificate", 0)]
    [InlineData("node", 0)]
    public async Task The_start_warns_unless_something_encrypts_the_keys(string encryptor, int warnings)
    {
        using LoggedEvents log = new();
        using var rsa = RSA.Create();
        using X509Certificate2 certificate =
            new CertificateRequest("CN=keys", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
                .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        string keyFile = Path.Combine(Root.Path, "master.key");
        Encryption.KeyFile.Create(keyFile);
        IHost app = Build(
            encryptor == "node" ? $"Host:EncryptionKey={keyFile}" : "",
            (services, section) =>
            {
                IDataProtectionBuilder keys = services.AddDataProtection().PersistKeysToReplication();
                services.AddSingleton<ILoggerProvider>(log).AddReplicationNode(section);
                if (encryptor == "certificate")
                {
                    keys.ProtectKeysWithCertificate(certificate);
                }
            },
            "Development");

        await app.StartAsync();

        Assert.Equal(warnings, log.With(4035).Length);
        Assert.Equal("cookie", Protector(app).Unprotect(Protector(app).Protect("cookie")));
    }

    private static IDataProtector Protector(IHost app) => app.Services.GetDataProtector("cookies");

    private IHost BuildClient(Action beforeStoringKey)
    {
        IHost app = Build($"Endpoints={Address(1)}", (services, section) => services.AddReplicationClient(section)
            .Services.AddDataProtection().PersistKeysToReplication().AddKeyEscrowSink(new Hook(beforeStoringKey)));
        app.Services.GetRequiredService<IHostEnvironment>().ContentRootPath += "/another-release";
        return app;
    }

    private sealed class Hook(Action run) : IKeyEscrowSink
    {
        public void Store(Guid keyId, XElement element) => run();
    }
}
