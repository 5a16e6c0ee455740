using Grpc.Core;
using Replication.Access;
using Replication.Grpc.Tests.Stores;
using LogClient = Replication.Grpc.Api.V1.Log.LogClient;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class StoreAccessTests : GuardedNodeTest
{
    [Theory]
    [InlineData("root", "", false)]
    [InlineData("app", "app/", false)]
    [InlineData("app", "", true)]
    [InlineData("support", "app/", true)]
    public async Task An_export_is_filtered_only_on_request(string subject, string prefix, bool isFiltered)
    {
        using MemoryStream file = new();

        RemoteKeyValueStore store = As(subject).KeyValueStore("kv");
        KeyRange range = KeyRange.Prefix(prefix);

        Exception? error = await Record.ExceptionAsync(() => store.ExportAsync(Stream.Null, new() { Range = range }));
        var result = await store.ExportAsync(file, new() { Range = range, AllowFiltered = true });

        Assert.Equal(isFiltered ? true : null, error?.Message.Contains("AllowFiltered", StringComparison.Ordinal));
        Assert.Equal(isFiltered, result.IsFiltered);
        Assert.Equal(isFiltered, Text(file.ToArray()).Contains("\"filtered\":true", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_masked_export_replaces_values_only_if_the_import_accepts_the_loss()
    {
        await Local.PutAsync("app/1", Card);
        using MemoryStream file = new();
        await As("support").KeyValueStore("kv").ExportAsync(file, new() { AllowFiltered = true });

        file.Position = 0;
        await Assert.ThrowsAsync<Replication.ImportFormatException>(async () => await Local.ImportAsync(file));
        Assert.Equal(Card, await Local.GetStringAsync("app/1"));

        file.Position = 0;
        await Local.ImportAsync(file, new() { AllowFiltered = true });
        Assert.DoesNotContain("card", await Local.GetStringAsync("app/1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_call_of_a_pipeline_has_its_own_result()
    {
        await Local.PutAsync("app/1", Card);
        RemoteKeyValueStore support = As("support").KeyValueStore("kv");

        await Task.WhenAll(Enumerable.Range(0, 200).Select(async i =>
        {
            Task<string?> read = support.GetStringAsync(i == 7 ? "secret" : "app/1");
            Assert.True(i == 7 ? !(await DeniedAsync(() => read, "secret")).IsUnauthenticated : await read == Masked);
        }));

        await DeniedAsync(() => support.PutStringAsync("app/1", "x"));
        Assert.Equal(Card, await Local.GetStringAsync("app/1"));
        Assert.Equal(1, await support.CountAsync());
        Assert.Equal(Masked, Text(Assert.Single(await support.ScanAsync(default, default, 10)).Value));
    }

    [Fact]
    public async Task Other_groups_and_leases_of_other_keys_are_out_of_reach()
    {
        ReplicationClient app = As("app");
        LeaseInfo lease = await Local.GrantLeaseAsync(TimeSpan.FromHours(1));
        await Local.CommitAsync(new KeyValueTransaction().Then(TxnOperation.Put("held", "1", null, lease.Id)));

        Assert.Equal(["kv"], await app.GetGroupsAsync());
        Assert.Equal("kv", Assert.Single((await app.GetStatusAsync(Transport.Address!)).Groups).Group);
        await DeniedAsync(() => app.KeyValueStore("absent").GetStringAsync("a"));
        await DeniedAsync(() => app.KeyValueStore("kv").RevokeLeaseAsync(lease.Id).AsTask());
        await DeniedAsync(() => app.ReplicatedLog("log").TryAppendAsync(new byte[1]).AsTask());
        await DeniedAsync(() => As("root").ReplicatedLog("audit").TryTrimAsync(2).AsTask(), "audit log");
        Assert.Equal("1", await Local.GetStringAsync("held"));

        await As("root").TransferLeadershipAsync("kv", new(1));
        await AuditedAsync(entry => entry is { Kind: AuditKind.Admin, Operation: "Membership/TransferLeadership" });
    }

    [Fact]
    public async Task Watches_of_the_same_keys_do_not_share_their_responses()
    {
        await using var app = await Watches.StartAsync(As("app").KeyValueStore("kv"));
        await using var support = await Watches.StartAsync(As("support").KeyValueStore("kv"));

        await Local.PutAsync("secret", "1");
        await Local.PutAsync("app/1", Card);

        Assert.Equal(Card, Text(Assert.Single((await app.NextAsync()).Changes).Item.Value));
        Assert.Equal(Masked, Text(Assert.Single((await support.NextAsync()).Changes).Item.Value));
    }

    [Fact]
    public async Task A_reload_masks_one_watch_of_a_stream_and_ends_an_idle_one()
    {
        RemoteKeyValueStore store = As("app").KeyValueStore("kv");
        await using var busy = await Watches.StartAsync(store, new(KeyRange.Key("app/1")));
        await using var idle = await Watches.StartAsync(store, new(KeyRange.Key("app/2")));
        await Local.PutAsync("app/1", Card);
        Assert.Equal(Card, Text(Assert.Single((await busy.NextAsync()).Changes).Item.Value));

        Assert.True(await ReloadAsync(Policy.Replace(
            "[app/], allow: [read, write]", "['app/1'], allow: [read], mask: [card]", StringComparison.Ordinal)));

        await DeniedAsync(idle.NextAsync);
        await Local.PutAsync("app/1", Card);
        Assert.Equal(Masked, Text(Assert.Single((await busy.NextAsync()).Changes).Item.Value));
    }

    [Fact]
    public async Task A_reload_applies_to_open_streams_and_long_polls()
    {
        RemoteKeyValueStore store = As("root").KeyValueStore("kv");
        await using var watch = await Watches.StartAsync(store);
        LogClient log = new(RawChannel());
        using var poll = log.ReadAsync(new() { Group = "log", From = 1, WaitMs = 60_000 }, Bearer("root"));
        using var busy = log.Subscribe(new() { Group = "log", From = 1 }, Bearer("root"));
        using var idle = log.Subscribe(new() { Group = "log", From = 9 }, Bearer("root"));
        await Task.WhenAll(busy.ResponseHeadersAsync, idle.ResponseHeadersAsync);
        Assert.False(await ReloadAsync("rules: ["));
        await store.PutAsync("a", "1");
        Assert.Single((await watch.NextAsync()).Changes);

        Assert.True(await ReloadAsync(Policy + """  - {principals: [root], stores: ["*"], deny: [read]}"""));
        await store.PutStringAsync("a", "2");
        await Cluster[1].ReplicatedLog("log").AppendAsync(new byte[1]);

        await DeniedAsync(() => store.GetStringAsync("a"));
        await DeniedAsync(watch.NextAsync);
        Task[] reads = [poll.ResponseAsync, busy.ResponseStream.MoveNext(), idle.ResponseStream.MoveNext()];
        await Assert.AllAsync(reads, async read => Assert.Equal(
            StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<RpcException>(() => read.WaitAsync(Wait.Patience))).StatusCode));
    }
}

[Trait("Size", "Large")]
public sealed class TwoRegionTests() : GuardedNodeTest("us")
{
    [Fact]
    public async Task A_write_is_denied_if_a_founding_member_may_not_store_it()
    {
        RemoteKeyValueStore store = As("root").KeyValueStore("kv");
        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [kv], prefixes: [eu/], placement: [eu]}]"));

        await DeniedAsync(() => store.PutStringAsync("eu/1", "1"), "region 'us', but member 2");
        await store.FillAsync("shared/1");
    }

    [Fact]
    public async Task Denials_need_no_quorum_and_reach_the_audit_log_later()
    {
        await Cluster[2].DisposeAsync();

        await DeniedAsync(() => As("app").KeyValueStore("kv").PutStringAsync("secret", "1"));

        await Cluster.StartNodesAsync(2);
        await AuditedAsync(entry => entry is { Kind: AuditKind.Denied, Principal: "subject:app", Store: "kv" });
    }
}
