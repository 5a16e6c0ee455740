using Replication.Access;
using Replication.Grpc.Tests.Stores;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class GatewayTests : GuardedNodeTest
{
    [Fact]
    public async Task The_owner_applies_the_rights_of_the_caller_of_a_listed_gateway()
    {
        await Local.PutAsync("app/1", Card);
        RemoteKeyValueStore owner = Holding("urn:gateway").KeyValueStore("kv");
        await using GatewayServer gateway = new(Secure(new()), "kv");
        await gateway.StartAsync(new Reader(read => owner.OnBehalfOf(read.Principal!)));
        RemoteKeyValueStore support = As("support", gateway.Address).KeyValueStore("kv");
        Principal[] callers = [new() { Subject = "root" }, new() { Subject = "support" }];

        await Task.WhenAll(Enumerable.Range(0, 40).Select(async i => Assert.Equal(
            i % 2 == 0 ? Card : Masked, await owner.OnBehalfOf(callers[i % 2]).GetStringAsync("app/1"))));
        Assert.Equal(Masked, await support.GetStringAsync("app/1"));
        Assert.Equal(Masked, Text(Assert.Single(await support.ScanAsync(default, default, 1000)).Value));
        Assert.Equal(1, await support.CountAsync());
        await DeniedAsync(() => support.GetStringAsync("secret"), "subject:support via");
        await DeniedAsync(() => owner.GetStringAsync("app/1"));

        ForwardingReader unlisted = Holding("urn:app").KeyValueStore("kv").OnBehalfOf(callers[0]);
        await DeniedAsync(() => unlisted.GetStringAsync("app/1"), "gateways");
        await DeniedAsync(() => unlisted.ScanPageAsync(default, default, 1).AsTask(), "gateways");
        Assert.True(await ReloadAsync(Policy.Replace("urn:gateway", "urn:other", StringComparison.Ordinal)));
        await DeniedAsync(() => support.GetStringAsync("app/1"));
    }

    [Theory]
    [InlineData("realm", "roles", "temp")]
    [InlineData("_claim_names", "groups", "src1")]
    public async Task A_nested_or_omitted_claim_is_denied_through_a_gateway(string claim, string member, string value)
    {
        Assert.True(await ReloadAsync(
            Policy.Replace("{subject: support}", "{claims: {realm.roles: temp}}", StringComparison.Ordinal)
            + "  - {principals: [support], stores: [kv], prefixes: [secret], deny: [read]}"));
        RemoteKeyValueStore owner = Holding("urn:gateway").KeyValueStore("kv");
        await using GatewayServer gateway = new(Secure(new()), "kv");
        await gateway.StartAsync(new Reader(read => owner.OnBehalfOf(read.Principal!)));
        string token = Issuer.Issue("root", t => t.Claims[claim] = new Dictionary<string, object> { [member] = value });
        RemoteKeyValueStore store = Connect(options => options.Token = token, gateway.Address).KeyValueStore("kv");

        Assert.Null(await store.GetStringAsync("other"));
        await DeniedAsync(() => store.GetStringAsync("secret"), "a rule denies read");
    }

    [Fact]
    public async Task A_store_that_only_the_policy_knows_is_reported()
    {
        RecordingLog log = new();
        await using GatewayServer gateway = new(Secure(new()), "other", log);
        await gateway.StartAsync(new Reader(_ => Local));

        await As("root", gateway.Address).GetGroupsAsync();

        await log.LineAsync(2089, "'kv'");
        await Assert.ThrowsAsync<ArgumentException>(() => As("root").Gateway("kv").ExplainAsync(new byte[1]).AsTask());
    }

    [Fact]
    public async Task A_gap_fails_the_read_unless_the_request_opts_in()
    {
        RecordingLog log = new();
        await using GatewayServer gateway = new(new() { StopGrace = default }, "all", log);
        await gateway.StartAsync(new Reader(_ => Local, GatewayCoverageStatus.Denied));
        ReplicationClient client = Connect(_ => { }, gateway.Address);
        RemoteKeyValueStore store = client.KeyValueStore("all");

        await Assert.ThrowsAsync<QuorumUnavailableException>(() => store.GetStringAsync("a"));
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => store.CountAsync());
        var page = await client.Gateway("all").ReadRangeAsync(new(default), default, GatewayPartialResults.AllowAny);

        Assert.Equal("secret", Text(Assert.Single(page.Result.Items).Key));
        GatewayCoverage part = Assert.Single(page.Coverage);
        Assert.Equal(
            "a b owner Denied Eventual 7",
            $"{Text(part.Range.From)} {Text(part.Range.To)} {part.Source} {part.Status} {part.Level} {part.Revision}");
        Assert.Equal("plan", await client.Gateway("all").ExplainAsync(new byte[1]));
        await Assert.ThrowsAsync<ArgumentException>(() => store.PutStringAsync("a", "1"));
        await Assert.ThrowsAsync<ArgumentException>(() => Watches.StartAsync(store));
        await Assert.ThrowsAsync<GroupNotFoundException>(() => client.KeyValueStore("kv").GetStringAsync("a"));
        await log.LineAsync(2080, "the setting Policy (--policy)");
    }

    internal sealed class Reader(Func<GatewayRead, IKeyValueHistory> source, GatewayCoverageStatus status = default)
        : IGatewayReader
    {
        private readonly GatewayCoverage[] _coverage =
            [new(KeyRange.Prefix("a"), "owner", status) { Level = ReadLevel.Eventual, Revision = 7 }];

        public async ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
            new(await source(read).GetAsync(key, read.Consistency, cancellationToken), _coverage);

        public async ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
            RangeQuery query, GatewayRead read, CancellationToken cancellationToken) =>
            new(await source(read).ReadRangeAsync(query, read.Consistency, cancellationToken), _coverage);

        public ValueTask<string> ExplainAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) => new("plan");
    }
}
