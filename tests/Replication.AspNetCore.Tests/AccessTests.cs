using Microsoft.Extensions.Hosting;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Replication.Access;
using Replication.Grpc;

namespace Replication.AspNetCore.Tests;

public sealed class AccessTests : Applications
{
    private const string Complete = ":PolicyFile=policy.yaml :TokenKeysFile=keys :TokenIssuer=i :TokenAudience=a";

    [Fact]
    public async Task A_configured_policy_guards_the_bootstrap_and_remote_calls()
    {
        IHost node = await StartNodeAsync(Complete);
        string token = new JsonWebTokenHandler().CreateToken(
            """{ "sub": "ann", "iss": "i", "aud": "a", "exp": 4000000000 }""",
            new SigningCredentials(new SymmetricSecurityKey(new byte[32]), "HS256"));
        using ReplicationClient anonymous = Client(1);
        using ReplicationClient ann = new(new() { Endpoints = { Address(1) }, Token = token, CallTimeout = Patience });

        await Assert.ThrowsAsync<AccessDeniedException>(() => anonymous.BootstrapAsync());
        Assert.True(await ann.BootstrapAsync());
        await ReadyAsync(node);
        await Store(node).PutStringAsync("a", "1");

        IKeyValueStore remote = Store(Build(
            $"Endpoints={Address(1)} Token={token} CallTimeout=00:01:00",
            (services, section) => services.AddReplicationClient(section).AddKeyValueStore("orders")));
        Assert.Equal("1", await remote.GetStringAsync("a"));
        await Assert.ThrowsAsync<AccessDeniedException>(() => remote.PutStringAsync("a", "2"));
    }

    [Theory]
    [InlineData("=policy.yaml", "Access")]
    [InlineData(":Policy=policy.yaml", "Policy")]
    [InlineData(":PolicyFile=", "PolicyFile is empty")]
    [InlineData(":PolicyFile=policy.yaml", "no caller could authenticate")]
    [InlineData(":TokenKeysFile=keys", "without a policy")]
    [InlineData(":PolicyFile=policy.yaml :TokenKeysFile=keys :TokenIssuer=i", "TokenAudience")]
    [InlineData(":PolicyFile=policy.yaml :TokenAuthority=ftp://127.0.0.1 :TokenAudience=a", "must be an https")]
    [InlineData(Complete + " :PolicyFile=keys", "keys:1")]
    [InlineData(Complete + " :TokenKeysFile=policy.yaml", "The token keys in")]
    public async Task A_mistake_stops_the_node_instead_of_leaving_it_open(string settings, string words) =>
        Assert.Contains(
            words, (await Record.ExceptionAsync(() => StartNodeAsync(settings)))?.Message, StringComparison.Ordinal);

    private async Task<IHost> StartNodeAsync(string access)
    {
        await File.WriteAllTextAsync(
            Path.Combine(Root.Path, "policy.yaml"),
            """{version: 1, rules: [{principals: ["*"], stores: ["*"], allow: [read, admin]}]}""");
        await File.WriteAllTextAsync(
            Path.Combine(Root.Path, "keys"), $$"""{ "keys": [{ "kty": "oct", "k": "{{new string('A', 43)}}" }] }""");
        IHost node = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1"
            + string.Concat(access.Split(' ').Select(setting => $" Transport:Access{setting}")));
        await node.StartAsync();
        return node;
    }
}
