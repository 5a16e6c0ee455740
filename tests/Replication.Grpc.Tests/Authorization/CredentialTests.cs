using System.Net;
using System.Security.Cryptography;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.IdentityModel.Tokens;
using Replication.Access;
using Replication.Grpc.Authentication;
using Replication.Grpc.Tests.Stores;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class CredentialTests : GuardedNodeTest
{
    [Fact]
    public async Task Missing_expired_forged_and_misdirected_tokens_are_denied()
    {
        using TestIssuer other = new();
        string[] app = Issuer.Issue("app").Split('.');
        SigningCredentials publicAsSecret = new(new SymmetricSecurityKey(Encoding.ASCII.GetBytes(Issuer.Pem)), "HS256");
        (string? Token, string Words)[] cases =
        [
            (null, "Credentials are required"),
            ("garbage", "well-formed"),
            (Issuer.Issue("root", t => t.Expires = DateTime.UtcNow.AddSeconds(-1)), "expired at"),
            (Issuer.Issue("root", t => t.Expires = null), "no expiry"),
            (Issuer.Issue("root", t => t.NotBefore = DateTime.UtcNow.AddMinutes(30)), "not valid before"),
            (Issuer.Issue("root", t => t.Audience = "billing"), "audience 'store'"),
            (Issuer.Issue("root", t => t.Audience = null), "audience 'store'"),
            (Issuer.Issue("root", t => t.Issuer = "other"), "issuer 'idp'"),
            (Issuer.Issue(""), "no subject"),
            (other.Issue("root"), "trusted key"),
            ($"{app[0]}.{Issuer.Issue("root").Split('.')[1]}.{app[2]}", "trusted key"),
            (Issuer.Issue("root", t => t.SigningCredentials = null), "trusted key"),
            (Issuer.Issue("root", t => t.SigningCredentials = publicAsSecret), "trusted key"),
        ];
        foreach ((string? token, string words) in cases)
        {
            using ReplicationClient client = Connect(options => options.Token = token);
            Assert.True((await DeniedAsync(() => client.KeyValueStore("kv").PutStringAsync("a", "1"), words))
                .IsUnauthenticated);
        }

        // A valid certificate does not excuse an invalid token.
        var both = Connect(options => (options.Token, options.Certificate) = ("x", Authority.Issue(["urn:root"])));
        await DeniedAsync(() => both.GetGroupsAsync(), "well-formed");
        Assert.Null(await Local.GetStringAsync("a"));
        await AuditedAsync(entry => entry.Kind == AuditKind.Unauthenticated);
    }

    [Fact]
    public async Task Certificates_scopes_and_array_claims_identify_callers()
    {
        await Holding("urn:app").KeyValueStore("kv").PutStringAsync("app/1", Card);

        Assert.Equal(Card, await ReadAsync("scope", "openid orders"));
        Assert.Equal(Masked, await ReadAsync("groups", new List<string> { "staff", "support" }));
        await DeniedAsync(() => ReadAsync("groups", "no support"));
        await DeniedAsync(() => As("urn:app").GetGroupsAsync());
        await DeniedAsync(() => Holding($"replication://{Cluster.Id}/operator").GetGroupsAsync());

        Task<string?> ReadAsync(string claim, object value) =>
            Connect(options => options.Token = Issuer.Issue("ann", token => token.Claims[claim] = value))
                .KeyValueStore("kv").GetStringAsync("app/1");
    }

    [Fact]
    public async Task Expiry_ends_open_streams_unless_the_client_has_a_new_token()
    {
        var expiring = As("app").KeyValueStore("kv");
        var renewing = Connect(options => options.TokenProvider = _ => new(Issuer.Issue("app"))).KeyValueStore("kv");
        await expiring.IncrementAsync("app/n");
        await renewing.IncrementAsync("app/n");
        await using var ended = await Watches.StartAsync(expiring);
        await using var resumed = await Watches.StartAsync(renewing);
        using var raw = new Grpc.Api.V1.History.HistoryClient(RawChannel())
            .Watch(new() { Group = "kv" }, Bearer("app"));
        Assert.True(await raw.ResponseStream.MoveNext());

        Issuer.Shift = TimeSpan.FromHours(2);

        await DeniedAsync(() => expiring.IncrementAsync("app/n"), "expired at");
        Assert.Equal(3, await renewing.IncrementAsync("app/n"));
        Assert.Equal("3", Text(Assert.Single((await resumed.NextAsync()).Changes).Item.Value));
        await DeniedAsync(ended.NextAsync, "expired at");
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => raw.ResponseStream.MoveNext());
        Assert.Equal(StatusCode.Unauthenticated, error.StatusCode);
    }

    [Fact]
    public async Task An_open_connection_does_not_outlive_its_certificate()
    {
        RemoteKeyValueStore store = Connect(options =>
            (options.Certificate, options.CallTimeout) = (Authority.Issue(["urn:app"]), TimeSpan.FromSeconds(0.5)))
            .KeyValueStore("kv");
        await store.FillAsync("app/1");

        Issuer.Shift = TimeSpan.FromDays(21);

        await Assert.ThrowsAnyAsync<ReplicationException>(() => store.GetStringAsync("app/1"));
    }

    [Fact]
    public async Task Replacing_the_keys_revokes_tokens_and_a_broken_file_changes_nothing()
    {
        using TestIssuer next = new();
        await File.WriteAllTextAsync(PathOf("token"), $"Bearer {Issuer.Issue("app")}\r\n");
        var store = Connect(options => options.TokenFile = PathOf("token")).KeyValueStore("kv");
        Assert.False(await ReloadAsync("{", "keys"));
        await store.PutStringAsync("app/1", "1");

        Assert.True(await ReloadAsync(next.Jwks, "keys"));

        await DeniedAsync(() => store.GetStringAsync("app/1"), "trusted key");
        await File.WriteAllTextAsync(PathOf("token"), next.Issue("app"));
        await Wait.UntilAsync(
            async () => await Record.ExceptionAsync(() => store.GetStringAsync("app/1")) is null);
    }

    [Fact]
    public async Task Keys_and_issuer_come_from_a_provider_and_survive_its_outage()
    {
        string keys = "down";
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(server => server.Listen(IPAddress.Loopback, 0));
        await using WebApplication provider = builder.Build();
        provider.Run(http => http.Response.WriteAsync(http.Request.Path == "/realm/.well-known/openid-configuration"
            ? $$"""{ "issuer": "idp", "jwks_uri": "http://{{http.Request.Host}}/keys" }"""
            : keys));
        await provider.StartAsync();
        GrpcTransportOptions options = Secure(new());
        AccessOptions access = options.Access;
        (access.TokenKeysFile, access.TokenIssuer) = (null, null);
        access.TokenAuthority = new($"{provider.Urls.Single()}/realm/");
        await using GatewayServer server = new(options, "kv");
        await server.StartAsync(new GatewayTests.Reader(_ => Local));
        Uri address = server.Address!;

        var error = await Assert.ThrowsAsync<ReplicationException>(() => As("app", address).GetStatusAsync(address));
        Assert.Contains("no token keys yet", error.Message, StringComparison.Ordinal);
        keys = Issuer.Jwks;
        Assert.True(await server.ReloadAsync());
        keys = "down";
        Assert.False(await server.ReloadAsync());

        Assert.Equal(["kv"], await As("app", address).GetGroupsAsync());
        var foreign = Connect(client => client.Token = Issuer.Issue("app", token => token.Issuer = "other"), address);
        await DeniedAsync(() => foreign.GetGroupsAsync(), "issuer 'idp'");
    }

    [Fact]
    public void A_key_file_is_read_or_explained()
    {
        using RSA rsa = RSA.Create(1024);
        string[] files =
        [
            Issuer.Pem, Issuer.Jwks, Authority.Certificate.ExportCertificatePem(), rsa.ExportRSAPublicKeyPem(),
            $$"""{ "keys": [{ "kty": "oct", "k": "{{new string('A', 43)}}" }] }""",
        ];
        Assert.All(files, text => Assert.Single(Read($"\uFEFF\n{text}\n".ReplaceLineEndings("\r\n"))));
        Assert.All(
            ["", "{}", rsa.ExportPkcs8PrivateKeyPem(), """{ "keys": [{ "kty": "oct", "k": "AAAA" }] }"""],
            text => Assert.Throws<ArgumentException>(() => Read(text)));

        Random random = new(1);
        for (int i = 0; i < 300; i++)
        {
            char[] text = [.. files[i % files.Length]];
            text[random.Next(text.Length)] = (char)random.Next(32, 127);
            Exception? error = Record.Exception(() => Read(new(text)));
            Assert.True(error is null or ArgumentException { InnerException: { } }, $"{error}");
        }

        SecurityKey[] Read(string text)
        {
            File.WriteAllText(PathOf("other"), text);
            return KeyFile.Read(PathOf("other"));
        }
    }
}
