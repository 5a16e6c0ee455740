using Microsoft.Extensions.Configuration;

namespace Replication.Grpc.Tests.Remote;

public sealed class ClientOptionsBindingTests
{
    [Fact]
    public void Every_option_binds_from_configuration()
    {
        Guid cluster = Guid.NewGuid();
        IConfiguration configuration = new ConfigurationBuilder().AddCommandLine(
        [
            "Endpoints:0=https://127.0.0.1:1", "Endpoints:1=https://127.0.0.1:2", $"ClusterId={cluster}",
            "CallTimeout=00:00:07", "AttemptTimeout=00:00:06", "ConnectTimeout=00:00:05", "ConnectionsPerNode=4",
            "DiscoverMembers=false", "Token=t", "TokenFile=f",
            "AllowPlaintextBeyondLoopback=true", "CertificateFiles:CertificatePath=client.pfx",
            "CertificateFiles:AuthorityPath=ca.pem",
        ]).Build();

        ReplicationClientOptions bound = configuration.Get<ReplicationClientOptions>()!.Copy();

        Assert.Equal([1, 2], bound.Endpoints.Select(endpoint => endpoint.Port));
        Assert.Equal(
            (7, 6, 5), (bound.CallTimeout.Seconds, bound.AttemptTimeout.Seconds, bound.ConnectTimeout.Seconds));
        Assert.Equal(
            (4, true, cluster), (bound.ConnectionsPerNode, bound.AllowPlaintextBeyondLoopback, bound.ClusterId));
        Assert.Equal(
            ("client.pfx", "ca.pem"), (bound.CertificateFiles!.CertificatePath, bound.CertificateFiles.AuthorityPath));
        Assert.Equal(("t", "f"), (bound.Token, bound.TokenFile));

        // Files stand in for these. A new option must be added to the configuration above.
        Assert.Equal(
            ["Authorities", "Certificate", "IntermediateCertificates", "TokenProvider"],
            bound.GetType().GetProperties().Where(p => p.PropertyType != typeof(IConfigurationSection))
                .Select(p => p.Name)
                .Where(name => !configuration.GetSection(name).Exists()).Order());
    }

    [Theory]
    [InlineData("Endpoints:1=http://127.0.0.1:99999", "'Endpoints:1'")]
    [InlineData("Certificate=client.pfx", "'Certificate'")]
    [InlineData("Authorities:0=ca.pem", "'Authorities'")]
    [InlineData("CertificateFiles=client.pfx", "'CertificateFiles'")]
    public void A_value_that_cannot_be_bound_is_reported_with_its_key(string setting, string key)
    {
        ReplicationClientOptions options = new ConfigurationBuilder()
            .AddCommandLine(["Endpoints:0=https://127.0.0.1:1", setting]).Build().Get<ReplicationClientOptions>()!;

        ArgumentException error = Assert.Throws<ArgumentException>(() => new ReplicationClient(options));

        Assert.Contains(key, error.Message, StringComparison.Ordinal);
    }
}
