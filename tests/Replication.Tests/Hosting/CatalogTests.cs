using Replication.Errors;
using Replication.Hosting;
using Replication.Kv;
using static Replication.Tests.Hosting.HostCluster;

namespace Replication.Tests.Hosting;

public sealed class CatalogTests
{
    [Fact]
    public async Task The_first_use_needs_every_member_and_a_refusal_writes_nothing()
    {
        await using HostCluster cluster = await StartAsync();
        ReplicaHost one = cluster.Hosts.First();
        await cluster.StopNodeAsync(cluster.Hosts.Last());

        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => one.CreateStoreAsync("a"));

        Assert.Contains("node 3", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.DiskOf(1).List(""), name => name.StartsWith("catalog", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_node_that_slept_through_delete_and_create_gets_only_the_new_store()
    {
        await using HostCluster cluster = await StartAsync();
        StoreInfo[] first = await Task.WhenAll(cluster.Hosts.Select(host => host.CreateStoreAsync("a")));
        StoreInfo old = Assert.Single(first.Distinct());
        ReplicaHost one = cluster.Hosts.First();
        var token = (await one.KeyValueStore("a").PutAsync(Bytes("k"), Bytes("old"))).SessionToken;
        await cluster.StopNodeAsync(cluster.Hosts.Last());

        Assert.True(await one.DeleteStoreAsync("a"));
        Assert.NotEqual(old.Id, (await one.CreateStoreAsync("a")).Id);
        Assert.False(await one.DeleteStoreAsync("a", old.Id));
        ReplicaHost three = await cluster.StartNodeAsync(3);
        await three.CreateStoreAsync("a");

        Assert.Null(await three.KeyValueStore("a").GetStringAsync("k"));
        Assert.DoesNotContain(old.Id.ToString(), cluster.DiskOf(3).List("groups"));
        Assert.Equal(["a", "audit", Store], three.Groups);
        await Assert.ThrowsAsync<KeyValueStoreException>(
            () => three.KeyValueStore("a").GetAsync(Bytes("k"), ReadConsistency.Session(token)).AsTask());
    }

    [Fact]
    public async Task The_catalog_works_after_every_founder_is_replaced()
    {
        await using HostCluster cluster = await StartAsync();
        await ReplaceAsync(1, 4);
        await cluster.Hosts.First(host => host.NodeId.Value == 4).CreateStoreAsync("a");
        await ReplaceAsync(2, 5);
        await ReplaceAsync(3, 6);

        ReplicaHost last = cluster.Hosts.First(host => host.NodeId.Value == 6);
        await last.CreateStoreAsync("b");

        Assert.Equal([4, 5, 6], last.Status("b").Raft.Membership.Members.Select(member => member.Id.Value));

        async Task ReplaceAsync(int old, int next)
        {
            using CancellationTokenSource patience = new(Patience);
            ReplicaHost via = cluster.Hosts.Where(host => host.NodeId.Value != old).MinBy(host => host.NodeId)!;
            await cluster.StartJoinerAsync(next);
            foreach (string group in via.Groups)
            {
                await via.ChangeMembershipAsync(
                    group, new() { Voters = [Member(next)], Removed = [new(old)] }, patience.Token);
            }

            await cluster.StopNodeAsync(cluster.Hosts.First(host => host.NodeId.Value == old));
        }
    }
}
