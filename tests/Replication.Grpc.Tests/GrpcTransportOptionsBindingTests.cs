using System.Net;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Replication.Grpc.Tests.Peers;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests;

public class GrpcTransportOptionsBindingTests
{
    [Fact]
    public void Every_property_is_bound()
    {
        foreach (PropertyInfo property in typeof(GrpcTransportOptions).GetProperties())
        {
            // Certificate objects have no text form: configuration names their files.
            if (property.PropertyType == typeof(IConfigurationSection) || property.Name
                is "Certificate" or "Authorities" or "IntermediateCertificates" or "CertificateFiles" or "Access")
            {
                continue;
            }

            (string Suffix, string Text, object Value) sample = property.GetValue(new GrpcTransportOptions()) switch
            {
                null when property.PropertyType == typeof(bool?) => ("", "false", false),
                bool flag => ("", $"{!flag}", !flag),
                int => ("", "77", 77),
                long => ("", "77", 77L),
                TimeSpan => ("", "00:00:07", TimeSpan.FromSeconds(7)),
                IPEndPoint => ("", "[::1]:7", new IPEndPoint(IPAddress.IPv6Loopback, 7)),
                IDictionary<NodeId, Uri> =>
                    (":2", "http://localhost:7", new Dictionary<NodeId, Uri> { [new(2)] = new("http://localhost:7") }),
                _ => throw new NotSupportedException($"Add a sample value for {property.Name}."),
            };
            Assert.Equal(sample.Value, property.GetValue(Bind(property.Name + sample.Suffix, sample.Text)));
        }

        Assert.All(typeof(CertificateFiles).GetProperties(), property =>
            Assert.Equal("x", property.GetValue(Bind($"CertificateFiles:{property.Name}", "x").CertificateFiles)));
        Assert.All(typeof(AccessOptions).GetProperties(), property =>
            Assert.Equal("x", $"{property.GetValue(Bind($"Access:{property.Name}", "x").Access)}"));
        Assert.Equal("127.0.0.1:7", Bind("Listen", "localhost:7").Listen.ToString());
        Assert.Equal("127.0.0.1:7", Bind("Listen:Port", "7").Listen.ToString());
        Assert.Equal("127.0.0.2:0", Bind("Listen:Address", "127.0.0.2").Listen.ToString());
        Assert.False(Bind("Listen:Port", "7").UsesTls);
    }

    [Fact]
    public void Random_endpoints_bind_with_a_port_and_fail_without_one()
    {
        Random random = new(2);
        for (int i = 0; i < 100; i++)
        {
            byte[] address = new byte[i % 2 == 0 ? 4 : 16];
            random.NextBytes(address);
            IPEndPoint expected = new(new IPAddress(address), random.Next(65536));
            Assert.Equal(expected, Bind("Listen", $"{expected}").Listen);
            Assert.ThrowsAny<Exception>(() => Bind("Listen", $"{expected.Address}"));
        }
    }

    [Theory]
    [InlineData("Listen", "7001")]
    [InlineData("Listen", "node1:7001")]
    [InlineData("Listen", "127.0.0.1:70000")]
    [InlineData("Listen:Host", "127.0.0.1")]
    [InlineData("PeerAddresses", "http://localhost:7")]
    [InlineData("PeerAddresses:0", "http://localhost:7")]
    [InlineData("PeerAddresses:two", "http://localhost:7")]
    [InlineData("AdvertisedAddresses:2", "localhost:7")]
    [InlineData("Certificate", "node.pem")]
    [InlineData("CertificateFiles", "node.pem")]
    public void A_bad_value_gives_an_error_with_its_key(string key, string value)
    {
        Exception error = Assert.ThrowsAny<Exception>(
            () => new TestNode(1, TestCluster.OnLoopback(1), options => Section(key, value).Bind(options)));
        Assert.Contains($"'Grpc:{key}'", error.GetBaseException().Message, StringComparison.Ordinal);
    }

    private static GrpcTransportOptions Bind(string key, string value)
    {
        GrpcTransportOptions options = new();
        Section(key, value).Bind(options, binder => binder.ErrorOnUnknownConfiguration = true);
        return options;
    }

    private static IConfigurationSection Section(string key, string value) =>
        new ConfigurationBuilder().AddInMemoryCollection([new($"Grpc:{key}", value)]).Build().GetSection("Grpc");
}
