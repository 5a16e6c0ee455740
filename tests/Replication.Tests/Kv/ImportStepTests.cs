using Replication.Geo;
using Replication.Geo.State;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.History;
using Replication.Kv.Importing;
using Replication.Tests.Geo;
using static Replication.Kv.Importing.ImportStep;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv;

public sealed class ImportStepTests
{
    private const long SourceRevision = 1L << 40;

    [Fact]
    public async Task Nothing_is_visible_before_the_commit_and_late_steps_change_nothing()
    {
        await using Sites sites = new();
        (Site site, Site standby) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await site.Store.Etcd.EnableAsync(default);
        await RunAsync(site, Begin);
        await RunAsync(site, Stage, 1, Key("a"), Key("b", lease: 7), Key("ended", lease: 8), Lease(7), Lease(9));
        await site.RestartAsync();
        await RunAsync(site, Begin);

        Assert.Empty(await site.DumpAsync());
        Assert.False(Serves(site));
        await Assert.ThrowsAsync<LinkException>(() => standby.FollowAsync(site));
        ImportReply done = await RunAsync(site, Commit);

        Assert.Equal((new ImportReply(SourceRevision + RevisionGaps.Step), true), (done, Serves(site)));
        Assert.Equal((done, done), (await RunAsync(site, Begin), await RunAsync(site, Commit)));
        Assert.Equal(done, await RunAsync(site, Abandon));
        await RefusedAsync("another import", RunAsync(site, Stage, 1, Key("late")));
        await standby.FollowAsync(site);
        Assert.Equal(["a 3 5 2 0", "b 3 5 2 7"], (await standby.DumpAsync()).Select(row => row[..2] + row[^7..]));
        Assert.Equal((true, true), (await site.Store.RevokeLeaseAsync(7), await site.Store.RevokeLeaseAsync(9)));
        Assert.Single(await site.DumpAsync());
    }

    [Fact]
    public async Task A_new_run_discards_what_an_interrupted_one_has_staged()
    {
        await using Sites sites = new();
        Site site = await sites.AddAsync("east");
        await RunAsync(site, Begin);
        await RunAsync(site, Stage, 1, [Lease(7), .. Enumerable.Range(0, 9000).Select(i => Key($"old{i}", 7))]);

        Assert.Equal(default, await RunAsync(site, Begin, 2));
        await RefusedAsync("another import", RunAsync(site, Commit, 1));
        await RunAsync(site, Begin, 2);
        await RunAsync(site, Stage, 2, Key("new"));
        await RunAsync(site, Commit, 2);

        Assert.StartsWith("new", Assert.Single(await site.DumpAsync()), StringComparison.Ordinal);
        Assert.Null(await site.Store.GetLeaseAsync(7));
    }

    [Fact]
    public async Task A_verification_finds_each_kind_of_difference()
    {
        await using Sites sites = new();
        Site site = await sites.AddAsync("east");
        ShippedChange key = Key("a");
        await RunAsync(site, Begin);
        await RunAsync(site, Stage, 1, key, Lease(7));

        Assert.Null((await RunAsync(site, Verify, 1, key, Lease(7))).Refusal);
        ShippedChange[][] others =
        [
            [], [key, Key("b")], [Key("b")], [key with { Value = default }], [key with { Revision = 6 }],
            [key with { CreateRevision = 4 }], [key with { ChangeCount = 1 }], [Key("a", lease: 7)], [Lease(8)],
        ];
        await Assert.AllAsync(others, page => RefusedAsync("differs", RunAsync(site, Verify, 1, page)));
    }

    [Fact]
    public async Task A_refusal_keeps_the_store_as_it_is()
    {
        await using Sites sites = new();
        Site site = await sites.AddAsync("east", configure: options => options.StoreDefaults.MaxLeases = 1);
        await site.Store.Etcd.EnableAsync(default);
        await RunAsync(site, Begin);
        await RefusedAsync("KeyBytesMax", RunAsync(site, Stage, 1, Key(new string('k', 5000))));
        await RefusedAsync("malformed", RunAsync(site, Stage, 1, Key("a") with { Revision = SourceRevision + 1 }));
        await RunAsync(site, Stage, 1, Key("a"), Lease(7), Lease(8));
        await RefusedAsync("MaxLeases", RunAsync(site, Commit));
        await site.Store.PutAsync("mine", "v");
        await RefusedAsync("empty store", RunAsync(site, Commit));
        await site.Links.RaiseEpochAsync(2);
        await RefusedAsync("new epoch", RunAsync(site, Commit));
        Assert.True(StoreHead.Decode(site.Store.Replica.Head!.Encode()).IsImporting);

        await RunAsync(site, Abandon);

        Assert.True(Serves(site));
        Assert.StartsWith("mine", Assert.Single(await site.DumpAsync()), StringComparison.Ordinal);
        await site.Store.DeleteAsync("mine");
        await (await sites.AddAsync("west")).FollowAsync(site);
        await RefusedAsync("has links", RunAsync(site, Begin, 2));
    }

    [Fact]
    public void A_damaged_command_is_read_without_an_exception()
    {
        Random random = new(1);
        ImportRequest request = new(Stage, 1, -2, 9) { Page = ShippedChange.Encode([Key("a", 7), Lease(7)]) };
        byte[] body = request.Encode().ToArray();
        Assert.Equal(2, ImportRequest.TryRead(body)?.ReadPage()?.Count);

        for (int round = 0; round < 1000; round++)
        {
            byte[] damaged = body[..random.Next(1, body.Length + 1)];
            damaged[random.Next(damaged.Length)] = (byte)random.Next(256);
            Assert.Null(Record.Exception(() => ImportRequest.TryRead(damaged)?.ReadPage()));
        }
    }

    private static bool Serves(Site site) => EtcdServing.MayServe(site.Store.Replica, site.Store.Replica.Head!);

    private static ShippedChange Key(string key, long lease = 0) =>
        new(5, default, Bytes(key), new byte[1], false) { CreateRevision = 3, ChangeCount = 2, Lease = lease };

    private static ShippedChange Lease(long id) => new() { Lease = id, LeaseTerm = 3_600_000 };

    private static async Task<ImportReply> RunAsync(
        Site site, ImportStep step, long id = 1, params ShippedChange[] page)
    {
        ImportRequest request = new(step, id, 42, SourceRevision) { Page = ShippedChange.Encode(page) };
        ImportReply reply = await new ImportTarget(site.Store).RunAsync(request, default);
        await site.Host.ReadBarrierAsync(Store);
        return reply;
    }

    private static async Task RefusedAsync(string reason, Task<ImportReply> step) =>
        Assert.Contains(reason, (await step).Refusal, StringComparison.Ordinal);
}
