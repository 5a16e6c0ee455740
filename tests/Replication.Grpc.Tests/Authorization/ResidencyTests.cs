using Replication.Access;
using Replication.Backup;
using Replication.Geo;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class ResidencyTests : GuardedNodeTest
{
    private const string Open = """
        version: 1
        rules: [{principals: ["*"], stores: ["*"], allow: [read, write, admin]}]

        """;

    private const string KeptInEurope = "residency: [{stores: [kv], prefixes: [eu/], placement: [eu]}]";

    [Fact]
    public async Task Readers_and_backups_need_a_certificate_of_an_allowed_region()
    {
        DirectoryBackupStorage storage = new(PathOf("backups"));
        await Local.PutAsync("eu/1", "1");
        (ReplicationClient eu, ReplicationClient us) = (Holding("urn:root"), Holding("urn:root", "us"));

        Assert.True(await ReloadAsync(Policy + KeptInEurope));
        await DeniedAsync(() => us.BackupAsync(storage, new() { Groups = ["kv"] }), "placement in region 'us'");
        Assert.Single((await eu.BackupAsync(storage, new() { Groups = ["kv"] })).Groups);

        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [kv], prefixes: [eu/], egress: [eu]}]"));
        Assert.Equal("1", await eu.KeyValueStore("kv").GetStringAsync("eu/1"));
        await DeniedAsync(() => us.KeyValueStore("kv").GetStringAsync("eu/1"));
        await DeniedAsync(() => As("root").KeyValueStore("kv").GetStringAsync("eu/1"));
        await DeniedAsync(() => us.BackupAsync(storage, new() { Groups = ["kv"] }));
    }

    [Fact]
    public async Task A_new_member_is_placed_by_its_certificate_and_not_by_its_label()
    {
        Assert.True(await ReloadAsync(Policy + KeptInEurope));

        await DeniedAsync(() => AddAsync(2, "us"), "placement in region 'us'");
        Assert.True(await ReloadAsync(Policy + "residency: [{stores: [kv], egress: [eu]}]"));
        await DeniedAsync(() => AddAsync(2, "us"), "egress");

        Assert.Equal([1, 3], (await AddAsync(3, "eu")).Members.Members.Select(member => member.Id.Value));

        // A learner only has to present its certificate.
        async Task<GroupMembership> AddAsync(int node, string region)
        {
            await using GatewayServer listener = new(Secure(new(), node, region), "kv");
            await listener.StartAsync(new GatewayTests.Reader(_ => Local));
            MembershipChange change = new() { Learners = [new(new(node), listener.Address!) { Region = "eu" }] };
            return await As("root").ChangeMembershipAsync("kv", change);
        }
    }

    [Fact]
    public async Task A_new_node_must_be_allowed_to_hold_every_unplaced_group()
    {
        Assert.True(await ReloadAsync(Policy + KeptInEurope));
        await using GatewayServer listener = new(Secure(new(), 2, "us"), "kv");
        await listener.StartAsync(new GatewayTests.Reader(_ => Local));

        await DeniedAsync(
            () => As("root").Cluster.AddNodeAsync(new(new(2), listener.Address!) { Region = "eu" }),
            "placement in region 'us'");

        Assert.All(Cluster[1].ListGroups(), group => Assert.Single(group.Status.Raft.Membership.Members));
        await AuditedAsync(audited => audited.Operation == "ClusterNodes/AddNode +2");
    }

    [Fact]
    public async Task The_audit_of_a_recovery_names_its_groups()
    {
        await Assert.ThrowsAsync<Replication.ClusterException>(
            () => As("root").Recovery.RecoverAsync(new() { Fill = { "a", "b" }, Empty = { "c" } }, default));

        await AuditedAsync(audited => audited.Operation == "ClusterRecovery/Recover fill=a fill=b empty=c plan");
    }

    [Fact]
    public async Task A_link_copies_only_what_its_region_may_store_and_stops_after_a_reload()
    {
        await using Site eu = await StartAsync("eu", Open + KeptInEurope), us = await StartAsync("us", Open);
        await eu.Store.FillAsync("eu/1");

        await RefusedAsync(() => us.Links.CreateAsync(new("dr", eu.Address)));
        await RefusedAsync(() => us.Links.CreateActiveActiveAsync(new("m", eu.Address, [new("e", default)])));
        Update(us, Open + KeptInEurope);
        await DeniedAsync(() => us.Links.CreateAsync(new("dr", eu.Address)), "placement in region 'us'");
        Assert.Empty((await eu.Links.GetStatusAsync()).Links);

        await us.FollowAsync(eu, prefix: "shared/"u8.ToArray());
        Update(eu, Open);
        await us.ReachAsync((await eu.Store.FillAsync("shared/1")).Revision);
        Update(eu, Open + "residency: [{stores: [kv], placement: [eu]}]");
        await eu.Store.FillAsync("shared/2");

        await Wait.UntilAsync(async () =>
            (await us.Links.GetStatusAsync()).Links[0].Error?.Contains("placement", StringComparison.Ordinal) == true);
        Assert.Equal(1, await us.Store.CountAsync("shared/", ReadConsistency.Eventual));
    }

    [Fact]
    public async Task Allowed_clusters_merge_and_switch_over()
    {
        await using Site one = await StartAsync("eu", Open + KeptInEurope), two = await StartAsync("eu", Open);

        await two.FollowAsync(one, "log");
        await Site.RetryAsync(() => two.Client.Links("log").SwitchoverAsync("dr"));
        await Site.RetryAsync(() => two.Links.CreateActiveActiveAsync(new("m", one.Address, [new("eu/", default)])));
        await one.Store.PutAsync("eu/1", "1");

        await Wait.UntilAsync(
            async () => await two.Store.GetStringAsync("eu/1", ReadConsistency.Eventual) == "1");
        Assert.Equal(GeoRole.Primary, (await two.Client.Links("log").GetStatusAsync()).Role);
    }

    private static void Update(Site site, string policy) =>
        site.Nodes.Transports[1].Access!.Update(AccessPolicy.Parse(policy));

    private static async Task RefusedAsync(Func<Task> create)
    {
        LinkException error = await Assert.ThrowsAsync<LinkException>(() => Site.RetryAsync(create));
        Assert.Contains("placement in region 'us'", error.Message, StringComparison.Ordinal);
        Assert.Equal(LinkError.Denied, error.Error);
    }

    private Task<Site> StartAsync(string region, string policy) => new Site(Authority)
    {
        Configure = (site, options) => (options.Certificate, options.Access.PolicyText) =
            (Authority.Issue([TestAuthority.NodeUri(site.Id, 1)], Principal.RegionName(region)), policy),
    }.StartAsync();
}
