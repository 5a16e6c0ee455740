using Replication.Hosting;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

[Trait("Size", "Large")]
public sealed class CatalogMemberTests
{
    [Fact]
    public async Task The_catalog_works_after_every_founder_is_replaced()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        await CreateAsync(cluster.Node(1), "a");
        await PutAsync(cluster.Node(1), "a", "kept");

        for (int old = 1; old <= 3; old++)
        {
            await cluster.StartJoinerAsync(old + 3);
            await ChangeAllAsync(cluster.Node(old + 1), new() { Voters = [Member(old + 3)], Removed = [new(old)] });
            await cluster.StopNodeAsync(cluster.Node(old));
        }

        ReplicaHost last = cluster.Node(6);
        await CreateAsync(last, "b");
        Assert.Equal(("(4 5 6)", "(4 5 6)"), (MembersOfCatalog(last), $"{last.Status("b").Raft.Membership}"));
        Assert.Equal("kept", await GetAsync(last, "a"));
    }

    [Fact]
    public async Task A_node_can_be_stopped_as_soon_as_it_has_removed_itself()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1), Member(2));
        await CreateAsync(cluster.Node(1), "a");

        await ChangeAllAsync(cluster.Node(2), new() { Removed = [new(2)] });
        await cluster.StopNodeAsync(cluster.Node(2));

        await CreateAsync(cluster.Node(1), "b");
        Assert.Equal("(1)", MembersOfCatalog(cluster.Node(1)));
    }

    [Fact]
    public async Task A_new_store_starts_with_the_learners_and_witnesses_even_if_they_are_down()
    {
        await using TestCluster cluster =
            await CatalogCluster.StartAsync(Member(1), Member(2), Member(3) with { IsWitness = true });
        ReplicaHost one = cluster.Node(1);
        await cluster.StartJoinerAsync(4);
        await ChangeAllAsync(one, new() { Learners = [Member(4)] });
        await CreateAsync(one, "a");
        await cluster.StopNodeAsync(cluster.Node(4));

        await CreateAsync(one, "b");
        await DeleteAsync(one, "a");
        ReplicaHost learner = await cluster.StartNodeAsync(4);
        await PutAsync(one, "b", "value");

        await UntilAsync(() => cluster.Hosts.All(host => host.Groups.SequenceEqual(["audit", "b", Store])));
        Assert.Equal("value", await GetAsync(learner, "b"));
        Assert.Equal("(1 2 3:Witness 4:Learner)", $"{learner.Status("b").Raft.Membership}");
        Assert.Equal("audit b* orders", await ListAsync(learner));
        var error = await Assert.ThrowsAsync<QuorumUnavailableException>(() => cluster.Node(3).CreateStoreAsync("c"));
        Assert.Equal(RejectReason.NotLeader, error.Reason);

        await ChangeAllAsync(one, new() { Voters = [Member(4)], Removed = [new(2)] });
        await CreateAsync(learner, "c");
        await UntilAsync(() => one.Groups.Contains("c") && $"{one.Status("c").Raft.Membership}" == "(1 3:Witness 4)");
    }

    [Fact]
    public async Task A_cluster_without_defined_groups_grows_through_the_catalog()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            CatalogCluster.Configure,
            definition =>
            {
                definition.KeyValueStores.Clear();
                definition.ReplicatedLogs.Clear();
            },
            founders: [Member(1)]);
        ReplicaHost one = cluster.Node(1);

        // More changes than one message carries.
        for (int i = 0; i < 20; i++)
        {
            await CreateAsync(one, "a");
            await DeleteAsync(one, "a");
        }

        await CreateAsync(one, "a");
        await PutAsync(one, "a", "value");
        ReplicaHost two = await cluster.StartJoinerAsync(2);
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => two.CreateStoreAsync("b"));
        await ChangeAllAsync(one, new() { Voters = [Member(2)] });

        Assert.Equal("a*", await ListAsync(two));
        Assert.Equal("value", await GetAsync(two, "a"));
    }
}
