using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Stores;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class DataProtectionTests : Applications
{
    private readonly X509Certificate2 _certificate = NewCertificate();

    private string OneNode => $"ClusterName=shop NodeId=1 Members:1={Address(1)}";

    [Fact]
    public async Task Instances_that_create_their_first_keys_at_once_agree_on_one()
    {
        // The refresher could create the first key before the race.
        IHost node = await FoundAsync(BuildNode(), refreshes: false);
        byte[] first = [];
        IHost loser = BuildClient(() => first = Protector(node).Protect([1]));

        byte[] second = Protector(loser).Protect([2]);
        byte[] third = Protector(BuildClient(() => Assert.Fail("A key exists."))).Protect([3]);

        Assert.Single(new[] { first, second, third }.Select(KeyOf).Distinct());
        Assert.Equal([2], Protector(node).Unprotect(second));
        Assert.Equal([1], Protector(loser).Unprotect(first));
        Assert.Equal(0, await Store(node).CountAsync());

        loser.Services.GetRequiredService<IKeyManager>().RevokeAllKeys(DateTimeOffset.UtcNow);
        Assert.Equal(
            [true, true], node.Services.GetRequiredService<IKeyManager>().GetAllKeys().Select(key => key.IsRevoked));

        // An instance that has just started looks for a key that it does not know.
        Assert.Equal([4], Protector(node).Unprotect(Protector(BuildClient(() => { })).Protect([4])));
    }

    [Fact]
    public async Task Other_instances_refuse_revoked_cookies_and_agree_on_a_new_key()
    {
        IHost node = await FoundAsync(BuildNode()), other = BuildClient(() => { });
        byte[] cookie = Protector(node).Protect([1]);
        await other.StartAsync();
        Assert.Equal([1], Protector(other).Unprotect(cookie));

        node.Services.GetRequiredService<IKeyManager>().RevokeAllKeys(DateTimeOffset.UtcNow);

        // The application's own read must not hide the change from the refresher.
        Assert.NotEmpty(other.Services.GetRequiredService<IKeyManager>().GetAllKeys());
        await UntilAsync(() => Record.Exception(() => Protector(other).Unprotect(cookie)) is CryptographicException);
        await UntilAsync(() => KeyOf(Protector(other).Protect([2])) is var key && key != KeyOf(cookie)
            && key == KeyOf(Protector(node).Protect([2])));
        Assert.Equal([2], Protector(node).Unprotect(Protector(other).Protect([2])));
    }

    [Theory]
    [InlineData("Production", "", false)]
    [InlineData("Staging", "disk", false)]
    [InlineData("Production", "policy", false)]
    [InlineData("Production", "client", false)]
    [InlineData("Production", "disk policy", true)]
    [InlineData("Production", "allowed", true)]
    [InlineData("Development", "", true)]
    public async Task Keys_are_stored_in_clear_only_in_development_or_on_request(
        string environment, string setup, bool isAccepted)
    {
        string keyFile = Path.Combine(Root.Path, "master.key");
        Hosting.KeyFile.Create(keyFile);
        string[] has = setup.Split(' ');
        IHost app = Build(
            has is ["client"] ? $"Endpoints={Address(1)}"
                : SettingsOf(1) + (has.Contains("disk") ? $" Host:EncryptionKey={keyFile}" : ""),
            (services, section) =>
            {
                _ = has is ["client"] ? services.AddReplicationClient(section).Services : services.AddReplicationNode(
                    section, node => node.Transport.Access.PolicyText = has.Contains("policy") ? "rules: []" : null)
                    .Services;
                services.AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: has is ["allowed"]);
            },
            environment);

        if (isAccepted)
        {
            Assert.NotNull(app.Services.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository);
        }
        else
        {
            Assert.Contains(
                "ProtectKeysWithCertificate",
                (await Assert.ThrowsAsync<OptionsValidationException>(() => app.StartAsync())).Message);
        }
    }

    [Fact]
    public async Task Keys_in_clear_stay_readable_with_a_warning_until_they_are_revoked()
    {
        using LoggedEvents log = new();
        IHost before = Build(OneNode, (services, section) => services.AddReplicationNode(section)
            .Services.AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: true));
        byte[] cookie = Protector(await FoundAsync(before)).Protect([1]);
        await StopAsync(before);

        IHost after = BuildNode(log);
        await after.StartAsync();
        await ReadyAsync(after);

        Assert.Equal([1], Protector(after).Unprotect(cookie));
        await UntilAsync(() => log.With(4036).Length > 0);
        after.Services.GetRequiredService<IKeyManager>().RevokeAllKeys(DateTimeOffset.UtcNow);
        await UntilAsync(() => KeyOf(Protector(after).Protect([1])) != KeyOf(cookie));
        using ReplicationClient client = Client(1);
        Assert.Equal(
            1,
            await client.KeyValueStore("data-protection-keys").EnumerateAsync()
                .CountAsync(item => item.ValueAsString().Contains("<masterKey", StringComparison.Ordinal)));
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _certificate.Dispose();
    }

    // A payload starts with four magic bytes and the id of its key.
    private static Guid KeyOf(byte[] payload) => new(payload.AsSpan(4, 16));

    private static X509Certificate2 NewCertificate()
    {
        using var rsa = RSA.Create();
        return new CertificateRequest("CN=keys", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
    }

    private static IDataProtector Protector(IHost app) => app.Services.GetDataProtector("cookies");

    private IHost BuildNode(LoggedEvents? log = null) => Build(OneNode, (services, section) =>
    {
        X509Certificate2 certificate = _certificate;

        // snippet: keys
        services.AddReplicationNode(section).AddKeyValueStore("orders");
        services.AddDataProtection().PersistKeysToReplication().ProtectKeysWithCertificate(certificate);
        // end
        if (log is not null)
        {
            services.AddSingleton<ILoggerProvider>(log);
        }
    });

    private async Task<IHost> FoundAsync(IHost node, bool refreshes = true)
    {
        await node.StartAsync();
        if (!refreshes)
        {
            await node.Services.GetServices<IHostedService>().OfType<KeyRingRefresher>().Single().StopAsync(default);
        }

        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        return node;
    }

    private IHost BuildClient(Action beforeStoringKey)
    {
        IHost app = Build($"Endpoints={Address(1)}", (services, section) => services.AddReplicationClient(section)
            .Services.AddDataProtection().PersistKeysToReplication().ProtectKeysWithCertificate(_certificate)
            .AddKeyEscrowSink(new Hook(beforeStoringKey)));
        app.Services.GetRequiredService<IHostEnvironment>().ContentRootPath += "/another-release";
        return app;
    }

    private sealed class Hook(Action run) : IKeyEscrowSink
    {
        public void Store(Guid keyId, XElement element) => run();
    }
}
