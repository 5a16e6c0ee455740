using Replication.Access;
using Replication.Backup;
using Replication.Geo;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class PartitionedLinkTests : TwoSiteTest
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 12).Select(number => $"k{number}")];

    [Fact]
    public async Task A_partial_switchover_reports_each_partition_and_can_be_finished()
    {
        PartitionedLinks links = await LinkAsync(East, West);
        using GeoReplicationClient client = new(East.Options(), West.Options());
        PartitionedStore store = await client.OpenPartitionedStoreAsync("items");
        await RetryAsync(() => links.Partitions[1].PauseAsync("dr"));

        var partial = await Assert.ThrowsAsync<PartitionedLinkException>(
            () => RetryAsync(() => links.SwitchoverAsync("dr")));

        Assert.Equal([2, null, 2], partial.Results.Select(result => result.Promotion?.Epoch));
        Assert.Contains("1 of 3 partitions", partial.Message, StringComparison.Ordinal);
        await FillAsync(store, "split");
        await RetryAsync(() => links.ResumeAsync("dr"));
        await RetryAsync(() => links.SwitchoverAsync("dr"));
        await UntilFilledAsync(West, "split");
        Assert.All(await links.GetStatusAsync(), result => Assert.Equal(GeoRole.Primary, result.Status!.Role));

        await links.Partitions[2].DeleteAsync("dr");
        await links.DeleteAsync("dr");
        await FailsAsync(LinkError.NotFound, "No partition", () => links.DeleteAsync("dr"));
    }

    [Fact]
    public async Task A_log_fails_over_and_reports_the_records_that_each_partition_lost()
    {
        PartitionedLinks links = await LinkAsync(East, West, GroupKind.ReplicatedLog);
        await RetryAsync(() => links.PauseAsync("dr"));
        await East.Client.ReplicatedLog("items#1/3").AppendAsync(Key);

        await RetryAsync(() => links.FailoverAsync("dr"));

        PartitionedLinks old = await East.Client.OpenPartitionedLinksAsync("items");
        await RetryAsync(async () =>
            Assert.Equal([null, 1, null], (await old.FailbackAsync("dr")).Select(result => result.Report?.Changes)));
        ReplicationClientOptions lost = East.Options();
        (lost.Endpoints[0], lost.ConnectTimeout) = (East.Address.Endpoints[0], TimeSpan.FromMilliseconds(200));
        Partition();
        using GeoReplicationClient client = new(lost, West.Options());
        PartitionedLog log = await client.OpenPartitionedLogAsync("items");
        Assert.Equal(1, (await log.Partitions[1].AppendAsync(Key)).Position);
    }

    [Fact]
    public async Task Unsupported_links_are_refused_before_any_effect()
    {
        await Task.WhenAll(
            CreateAsync(East, "items", 3), CreateAsync(East, "fewer", 1), CreateAsync(East, "whole", null),
            CreateAsync(East, "split", 1), CreateAsync(West, "items", 3), CreateAsync(West, "fewer", 2),
            CreateAsync(West, "whole", 1), CreateAsync(West, "split", null));
        PartitionedLinks links = await West.Client.OpenPartitionedLinksAsync("items");
        LinkDefinition link = new("dr", East.Address);
        LinkDefinition automatic = link with { Arbiter = new(East.Address, "kv", TimeSpan.FromSeconds(5)) };
        ActiveActiveLink merging = new("dr", East.Address, [new("", MergeType.Register)]);

        foreach (string name in (string[])["fewer", "whole"])
        {
            PartitionedLinks other = await West.Client.OpenPartitionedLinksAsync(name);
            await FailsAsync(LinkError.Incompatible, "number of partitions", () => other.CreateAsync(link));
        }

        await FailsAsync(LinkError.Incompatible, "partitions", () => West.Client.Links("split").CreateAsync(link));
        await FailsAsync(LinkError.Incompatible, "an arbiter", () => links.CreateAsync(automatic));
        await FailsAsync(LinkError.Incompatible, "an arbiter", () => links.Partitions[0].CreateAsync(automatic));
        await FailsAsync(
            LinkError.Incompatible, "active-active", () => links.Partitions[0].CreateActiveActiveAsync(merging));
        await (await West.Client.OpenPartitionedStoreAsync("items")).PutStringAsync("k", "own");
        await FailsAsync(LinkError.NotEmpty, "not empty", () => links.CreateAsync(link));
        using GeoReplicationClient client = new(East.Options(), West.Options());
        await FailsAsync(LinkError.Incompatible, "2 in the second", () => client.OpenPartitionedStoreAsync("fewer"));

        PartitionedLinks source = await East.Client.OpenPartitionedLinksAsync("items");
        Assert.All(
            (await links.GetStatusAsync()).Concat(await source.GetStatusAsync()),
            result => Assert.Empty(result.Status!.Links));
    }

    [Fact]
    public async Task Positions_and_leases_survive_a_failover_and_a_later_move()
    {
        await using Site west = await new Site(Authority, nodes: 2).StartAsync();
        PartitionedLinks links = await LinkAsync(East, west);
        PartitionedStore old = await East.Client.OpenPartitionedStoreAsync("items");
        PartitionedStore store = await west.Client.OpenPartitionedStoreAsync("items");
        string key = Keys.First(each => PartitionKey.PartitionOf(each, 3) == 1);
        string leased = $"{{{key}}}/leased";
        long lease = (await old.Partitions[1].GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        await old.PutAsync(leased, "v", leaseId: lease);
        PartitionedPosition copied = await old.GetPositionAsync();
        await FillAsync(old, "copied");
        await UntilFilledAsync(west, "copied");
        await RetryAsync(() => links.PauseAsync("dr"));
        await old.PutStringAsync(key, "lost");
        PartitionedPosition lost = await old.GetPositionAsync();

        await RetryAsync(() => links.FailoverAsync("dr"));
        await FillAsync(store, "new");
        await CheckAsync();
        int holder = west.Nodes[1].FindGroup("items#1/3") is null ? 2 : 1;
        await RetryAsync(() => west.Client.Cluster.DrainNodeAsync(new(holder)));
        await CheckAsync();

        await RetryAsync(async () => await store.PartitionForLease(lease).RevokeLeaseAsync(lease));
        Assert.Null(await store.GetStringAsync(leased));
        Assert.All(await links.GetStatusAsync(), result => Assert.Equal(GeoRole.Primary, result.Status!.Role));

        async Task CheckAsync()
        {
            using CancellationTokenSource patience = new(Wait.Patience);
            var changes = await store.WatchAsync(KeyRange.All, copied).SelectMany(batch => batch.Changes)
                .Select(change => (Key: change.Item.KeyAsString(), Value: change.Item.ValueAsString()))
                .Distinct().Take(2 * Keys.Length).ToListAsync(patience.Token);
            Assert.All(Keys, each => Assert.Equal(
                ["copied", "new"], changes.Where(change => change.Key == each).Select(change => change.Value)));
            var gap = await Assert.ThrowsAsync<KeyValueStoreException>(
                async () => await store.WatchAsync(KeyRange.All, lost).CountAsync(patience.Token));
            Assert.Equal(StoreError.SessionLost, gap.Error);
            Assert.Equal("v", await store.WithSession(copied).GetStringAsync(leased));
            await RetryAsync(async () => Assert.NotNull(await store.PartitionForLease(lease).KeepAliveAsync(lease)));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Copying_and_backups_continue_through_nodes_that_have_lost_all_replicas(bool hasPolicy)
    {
        await using Site east = await new Site(Authority, nodes: 2) { Configure = Guard }.StartAsync();
        await using Site west = await new Site(Authority, nodes: 2) { Configure = Guard }.StartAsync();
        Allow(east, west);
        Allow(west, east);
        PartitionedLinks links = await LinkAsync(east, west);
        PartitionedStore store = await east.Client.OpenPartitionedStoreAsync("items");
        await FillAsync(store, "before");

        await Task.WhenAll(
            RetryAsync(() => east.Client.Cluster.DrainNodeAsync(new(1))),
            RetryAsync(() => west.Client.Cluster.DrainNodeAsync(new(1))));

        await FillAsync(store, "after");
        await UntilFilledAsync(west, "after");
        DirectoryInfo folder = Directory.CreateTempSubdirectory("replication-backup-");
        try
        {
            DirectoryBackupStorage storage = new(folder.FullName);
            BackupOptions options = new() { Groups = ["items"], Incremental = true };
            await east.Client.BackupAsync(storage, options);
            BackupInfo second = await east.Nodes[1].BackupAsync(storage, options);
            Assert.Equal([true, true, true], second.Groups[0].Partitions.Select(part => part.IsIncremental));
        }
        finally
        {
            folder.Delete(recursive: true);
        }

        PartitionedLinks embedded = await west.Nodes[1].OpenPartitionedLinksAsync("items");
        await RetryAsync(() => embedded.SwitchoverAsync("dr"));
        await FillAsync(await west.Client.OpenPartitionedStoreAsync(links.Name), "reversed");
        await UntilFilledAsync(east, "reversed");
        if (hasPolicy)
        {
            // The rights of the forwarding node must not stand in for those of the other cluster.
            Allow(west, west);
            PartitionedLinks standby = await east.Client.OpenPartitionedLinksAsync("items");
            await Wait.UntilAsync(async () => (await standby.GetStatusAsync()).All(
                result => result.Status?.Links[0].Error?.Contains("'items'", StringComparison.Ordinal) == true));
        }

        void Guard(Site site, GrpcTransportOptions options) =>
            options.Access.PolicyText = hasPolicy ? PolicyOf(site, site) : null;

        static void Allow(Site site, Site other)
        {
            foreach (GrpcTransport node in site.Nodes.Transports.Values)
            {
                node.Access?.Update(AccessPolicy.Parse(PolicyOf(site, other)));
            }
        }
    }

    [Fact]
    public async Task A_moved_replica_that_restarted_as_the_primary_copies_after_a_switchover()
    {
        await using Site east = await new Site(Authority, nodes: 2).StartAsync();
        PartitionedLinks links = await LinkAsync(east, West);
        PartitionedStore store = await east.Client.OpenPartitionedStoreAsync("items");

        // After the restart, node 2 leads while it replays these writes, which precede its own membership.
        await Task.WhenAll(Enumerable.Range(0, 3000).Select(
            number => RetryAsync(() => store.PutStringAsync($"old{number}", new string('v', 2000)))));
        await RetryAsync(() => east.Client.Cluster.DrainNodeAsync(new(1)));
        await east.Nodes[2].DisposeAsync();
        await east.Nodes.StartNodesAsync(2);

        await RetryAsync(() => links.SwitchoverAsync("dr"));
        await FillAsync(await West.Client.OpenPartitionedStoreAsync("items"), "reversed");

        await UntilFilledAsync(east, "reversed");
    }

    private static string PolicyOf(Site site, Site other) => $$"""
        version: 1
        principals:
          operator: [{certificate: "replication://{{site.Id}}/operator"}]
          linked: [{certificate: "replication://{{other.Id}}/node/*"}]
        rules:
          - {principals: [operator], stores: ["*"], allow: [read, write, admin]}
          - {principals: [linked], stores: [items], allow: [read, write, admin]}
        """;

    private static Task CreateAsync(Site site, string name, int? count, GroupKind kind = GroupKind.KeyValueStore) =>
        RetryAsync(() => site.Client.CreateStoreAsync(name, kind, new() { Replicas = 1, Partitions = count }, default));

    // The link knows only the first node of each cluster.
    internal static async Task<PartitionedLinks> LinkAsync(
        Site from, Site to, GroupKind kind = GroupKind.KeyValueStore, string name = "items")
    {
        await Task.WhenAll(CreateAsync(from, name, 3, kind), CreateAsync(to, name, 3, kind));
        PartitionedLinks links = await to.Client.OpenPartitionedLinksAsync(name);
        LinkDefinition link = new("dr", new([from.Address.Endpoints[0]])) { Target = new([to.Address.Endpoints[0]]) };
        await RetryAsync(() => links.CreateAsync(link));
        await Wait.UntilAsync(
            async () => (await links.GetStatusAsync()).All(result => result.Status is { IsSeeding: false }));
        return links;
    }

    private static Task FillAsync(PartitionedStore store, string value) =>
        Task.WhenAll(Keys.Select(key => RetryAsync(() => store.PutStringAsync(key, value))));

    private static async Task UntilFilledAsync(Site site, string value)
    {
        PartitionedStore store = await site.Client.OpenPartitionedStoreAsync("items");
        foreach (string key in Keys)
        {
            await Wait.UntilAsync(
                async () => await store.GetStringAsync(key, ReadConsistency.ConsistentPrefix) == value);
        }
    }

    private static async Task FailsAsync(LinkError expected, string text, Func<Task> call)
    {
        LinkException error = await Assert.ThrowsAsync<LinkException>(() => RetryAsync(call));
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Equal(expected, error.Error);
    }

    private static Task RetryAsync(Func<Task> call) => Wait.RetryAsync(call, IsTimeout);

    private static bool IsTimeout(Exception? error) => error is PartitionedLinkException partial
        ? partial.Results.Any(result => IsTimeout(result.Error))
        : error is LinkException { Error: LinkError.Unavailable } or QuorumUnavailableException
            or WriteFailedException or CatalogException { Error: CatalogError.MembersNotReady };
}
