using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace Replication.AspNetCore.Tests;

public sealed class AccessTests : Applications
{
    private const string Principals = "{root: [{subject: root}], ann: [{subject: ann}]}";
    private const string Complete = ":PolicyFile=policy.yaml :TokenKeysFile=keys :TokenIssuer=i :TokenAudience=a";

    [Fact]
    public async Task A_configured_policy_guards_the_bootstrap_and_remote_calls()
    {
        IHost node = await StartNodeAsync(Complete);
        string token = TokenOf("ann");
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

    [Fact]
    public async Task A_migration_works_with_the_documented_rights_and_its_mark_shows_nothing_of_masked_members()
    {
        IHost node = await StartNodeAsync(Complete, """
            {principals: [root], stores: [orders], prefixes: [s/, _locks/, _seeded/], allow: [read, write]},
            {principals: [ann], stores: [orders], prefixes: [s/], allow: [read], mask: [balance]},
            {principals: [root], stores: ["*"], allow: [admin]}
            """);
        using ReplicationClient app = ClientOf("root"), ann = ClientOf("ann");
        await app.BootstrapAsync();
        await ReadyAsync(node);
        await SaversOf(app).AddAsync("1", new("Mary Ann", "Smith", 1));
        await SaversOf(app).AddAsync("2", new("Mary Ann", "Smith", 2));
        using CancellationTokenSource stop = new();
        Task pass = SaversOf(app).RunUpgradesAsync(null, stop.Token);
        await Wait.UntilAsync(async () => (await SaversOf(app).GetUpgradeProgressAsync()).IsComplete);
        await stop.CancelAsync();
        await pass;

        IKeyValueStore masked = ann.KeyValueStore("orders");
        Assert.Equal(await masked.GetStringAsync("s/1"), await masked.GetStringAsync("s/2"));
        Assert.Equal(new("Mary Ann", "Smith", 0), (await SaversOf(ann).GetAsync("1"))!.Value);

        ReplicationClient ClientOf(string name) =>
            new(new() { Endpoints = { Address(1) }, Token = TokenOf(name), CallTimeout = Patience });

        static JsonCollection<Recipes.Saver> SaversOf(ReplicationClient client) =>
            new JsonCollection<Recipes.Saver>(client.KeyValueStore("orders"), "s/")
                .WithUpgrade("split", Recipes.Names.Split, Recipes.Names.Join);
    }

    [Fact]
    public async Task A_collection_and_its_relay_work_with_the_documented_rights()
    {
        IHost node = await StartNodeAsync(Complete, """
            {principals: ["*"], stores: [orders], prefixes: [o/, masked/, _outbox/, _locks/], allow: [read, write]},
            {principals: ["*"], stores: [orders], prefixes: [_handled/], allow: [read, write]},
            {principals: ["*"], stores: [orders], prefixes: [masked/], allow: [read], mask: [quantity]},
            {principals: ["*"], stores: [events], allow: [read, write]},
            {principals: [root], stores: ["*"], allow: [admin]}
            """);
        using ReplicationClient root =
            new(new() { Endpoints = { Address(1) }, Token = TokenOf("root"), CallTimeout = Patience });
        await root.BootstrapAsync();
        await ReadyAsync(node);
        IHost app = Build(
            $"Endpoints={Address(1)} Token={TokenOf("ann")} CallTimeout=00:01:00",
            (services, section) => services.AddJsonCollection<int>("orders", "o/", "events")
                .AddReplicationClient(section).AddKeyValueStore("orders").AddReplicatedLog("events"));
        await app.StartAsync();
        var numbers = app.Services.GetRequiredService<JsonCollection<int>>();

        await numbers.AddAsync("a", 1);
        await numbers.UpdateAsync("a", number => number + 1, number => [OutboxEvent.Create("raised", number)]);
        await Wait.UntilAsync(async () => await Store(app).CountAsync("_outbox/") == 0);
        Assert.Equal(2, (await numbers.Outbox!.ReadAsync(1).FirstAsync()).ReadJson<int>());

        Inbox inbox = new(Store(app), "copy");
        await inbox.CreateConsumer(numbers.Outbox, new() { StopAtEnd = true }).RunAsync(async (record, token) =>
            await inbox.TransactAsync(record, CopyAsync, token));
        Assert.NotNull((await numbers.GetAsync("copy"))!.ExpiresAt);

        // Writing a masked item back would delete its hidden field, also if it is too large to compare.
        JsonCollection<Recipes.Order> masked = new(Store(app), "masked/");
        await masked.AddAsync("a", new(new string('x', (1 << 20) - 24), 7));
        await Assert.ThrowsAsync<AccessDeniedException>(() => masked.UpdateAsync("a", order => order));
        await Assert.ThrowsAsync<AccessDeniedException>(() => masked.TransactAsync(async tx =>
        {
            tx.Replace(masked, "a", (await tx.GetAsync(masked, "a"))!.Value);
            return tx.Commit();
        }));
        await app.StopAsync();

        async Task<JsonTransactionDecision> CopyAsync(JsonTransaction tx)
        {
            tx.Add(numbers.WithExpiry(TimeSpan.FromHours(1)), "copy", (await tx.GetAsync(numbers, "a"))!.Value);
            return tx.Commit();
        }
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

    [Theory]
    [InlineData("Policy=", "PolicyFile is empty")]
    [InlineData("EncryptionKey=", "EncryptionKey is ''")]
    [InlineData("Certificate=node.pem RequireClientCertificate=", "which clients may connect")]
    [InlineData("Certificate=node.pem Transport:RequireClientCertificate=", "which clients may connect")]
    public async Task An_unset_variable_does_not_turn_a_protection_off(string settings, string words) =>
        Assert.Contains(
            words,
            (await Record.ExceptionAsync(
                () => Build($"ClusterName=shop NodeId=1 Members:1={Address(1).Authority} {settings}").StartAsync()))
                ?.Message,
            StringComparison.Ordinal);

    private static string TokenOf(string subject) => new JsonWebTokenHandler().CreateToken(
        $$"""{ "sub": "{{subject}}", "iss": "i", "aud": "a", "exp": 4000000000 }""",
        new SigningCredentials(new SymmetricSecurityKey(new byte[32]), "HS256"));

    private async Task<IHost> StartNodeAsync(
        string access, string rules = """{principals: ["*"], stores: ["*"], allow: [read, admin]}""")
    {
        await File.WriteAllTextAsync(
            Path.Combine(Root.Path, "policy.yaml"),
            $$"""{version: 1, principals: {{Principals}}, rules: [{{rules}}]}""");
        await File.WriteAllTextAsync(
            Path.Combine(Root.Path, "keys"), $$"""{ "keys": [{ "kty": "oct", "k": "{{new string('A', 43)}}" }] }""");
        IHost node = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1"
            + string.Concat(access.Split(' ').Select(setting => $" Transport:Access{setting}")));
        await node.StartAsync();
        return node;
    }
}
