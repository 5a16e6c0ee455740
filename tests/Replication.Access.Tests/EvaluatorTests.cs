using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using static Replication.Access.AccessRights;

namespace Replication.Access.Tests;

public sealed class EvaluatorTests
{
    private readonly AccessPolicy _policy = AccessPolicy.Parse(Example);

    [Fact]
    public void Every_part_of_an_identity_must_match()
    {
        Assert.True(Reads(Holder("ORDERS.example.com")));
        Assert.True(Reads(new() { Subject = "svc-orders", Issuer = "https://login.example.com" }));
        Assert.False(Reads(new() { Subject = "svc-orders", Issuer = "https://other.example.com" }));
        Assert.False(Reads(new() { Subject = "orders.example.com" }));
        Assert.False(Reads(new() { Claims = [new("name", "support")] }));
        Assert.False(Reads(Holder("ops.example.com")));
        Assert.False(_policy.RightsOf(Holder("orders.example.com"), "other").AllowsAny(~None, KeyRange.All));
        Assert.False(PolicyOf("allow: read").RightsOf(Principal.Anonymous, "kv").AllowsAny(~None, KeyRange.All));
        Assert.Equal([null, null], _policy.Document.Tests.Select(test => test.Run(_policy)));
    }

    [Fact]
    public void An_operation_on_all_stores_gets_the_restrictions_of_each_but_not_its_grants()
    {
        AccessPolicy policy = AccessPolicy.Parse(
            YamlOf("allow: [read, admin]") + "- {principals: '*', stores: kv, allow: write, deny: read}");

        Assert.Equal(Read | Admin, policy.RightsOf(Ana, "other").Common(KeyRange.All));
        Assert.Equal(Admin, policy.RightsOf(Ana, AccessPolicy.AllStores).Common(KeyRange.All));
    }

    [Theory]
    [InlineData("eu", "eu", true)]
    [InlineData("eu", "us", false)]
    [InlineData("us", "eu", false)]
    [InlineData(null, "eu", false)]
    [InlineData("eu", null, false)]
    public async Task Egress_applies_to_the_caller_and_every_gateway(string? caller, string? gateway, bool reads)
    {
        await using AccessController access = new(_policy);
        Principal once = access.AcceptForwarded(
            Holder("gateway.example.com", gateway), Holder("orders.example.com", caller).Serialize());
        Principal twice = access.AcceptForwarded(Holder("gateway.example.com", "eu"), once.Serialize());

        Assert.Equal((true, reads, reads), (Reads(twice), Reads(once, "orders/eu/1"), Reads(twice, "orders/eu/1")));
    }

    [Fact]
    public async Task Only_a_listed_gateway_forwards_identities()
    {
        await using AccessController access = new(_policy);
        Principal gateway = Holder("gateway.example.com");
        string identity = new Principal { Claims = [new("groups", "support")] }.Serialize();

        Assert.Throws<AccessDeniedException>(() => access.AcceptForwarded(Holder("orders.example.com"), identity));
        Assert.All(["", "%", "e30", identity[..^4]], text =>
            Assert.Throws<AccessDeniedException>(() => access.AcceptForwarded(gateway, text)));
        Principal forwarded = access.AcceptForwarded(gateway, identity);
        Assert.True(Reads(forwarded));
        Assert.False(PolicyOf("allow: read").RightsOf(forwarded, "kv").Allows(Read, "a"u8));
    }

    [Theory]
    [InlineData("eu", true)]
    [InlineData("us", false)]
    [InlineData(null, false)]
    public async Task Placement_restricts_copies_and_writes(string? region, bool allowed)
    {
        await using AccessController access = new(_policy) { Region = region };
        Principal orders = Holder("orders.example.com");

        Assert.True(_policy.AllowsPlacement("kv", new KeyRange("a", "orders/eu/"), region));
        Assert.Equal(allowed, _policy.AllowsPlacement("kv", KeyRange.Prefix("orders/"), region));
        Assert.Equal(allowed, Record.Exception(() => access.DemandKey(orders, Write, "kv", "orders/eu/1"u8, "Put"))
            is not AccessDeniedException);
    }

    [Theory]
    [InlineData("eu", "eu")]
    [InlineData("eu us", null)]
    public void A_certificate_gives_names_and_at_most_one_region(string regions, string? expected)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=app, CN=replication://c/operator, O=shop", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddUri(new("spiffe://shop/app"));
        names.AddIpAddress(System.Net.IPAddress.Loopback);
        Array.ForEach(regions.Split(' '), region => names.AddDnsName(Principal.RegionName(region)));
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UtcNow);

        Principal principal = Principal.FromCertificate(certificate);

        Assert.Equal(["app", "spiffe://shop/app"], principal.CertificateNames);
        Assert.Equal(expected, principal.Region);
        Assert.Equal((true, false), (principal.HasName("spiffe://shop/*"), principal.HasName("spiffe://shop/")));
    }

    [Theory]
    [InlineData("""{ "a": {"b": 1, "c": 1.50e3}, "b": "é\n" }""", """{"a":{"c":1.50e3},"b":"é\n"}""")]
    [InlineData("""[{"a":[{"B":1},[{"\u0062":{},"b":2}],null]},true]""", """[{"a":[{},[{}],null]},true]""")]
    [InlineData("""{"a.b":1,"a.b.c":2,"a.bc":3,"":[]}""", """{"a.bc":3,"":[]}""")]
    [InlineData("\uFEFF{}", "{}")]
    [InlineData("""{"a":{"b":1}""", "")]
    [InlineData("""{} {"a":{"b":1}}""", "")]
    [InlineData("4111111111111111", "")]
    public void A_mask_removes_every_spelling_of_a_field(string value, string expected) =>
        Assert.Equal(expected, Text(PolicyOf("allow: read, mask: a.b").RightsOf(Ana, "kv").Mask("k"u8, Bytes(value))));

    private static Principal Holder(string name, string? region = null) =>
        new() { CertificateNames = [name], Region = region };

    private bool Reads(Principal principal, string key = "orders/1") =>
        _policy.RightsOf(principal, "kv").Allows(Read, Bytes(key).Span);
}
