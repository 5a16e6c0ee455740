using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Placement;

[Trait("Size", "Large")]
public sealed class RecoveryServiceTests
{
    [Fact]
    public async Task The_last_node_plans_and_recovers_for_a_remote_operator()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(2);
        await cluster.CreateAsync("placed", replicas: 2);
        await PlacedGroups.RetryAsync(() => cluster[1].OpenStore("placed").PutAsync("k", "kept"));
        await Wait.UntilAsync(() => cluster[1].Placement.View.Placement.HasRecord);
        await PlacedGroups.RetryAsync(() => cluster[1].OpenStore("kv").PutAsync("k", "kept"));
        await cluster[2].DisposeAsync();
        ReplicationClient client = cluster.Connect(1);

        await Assert.ThrowsAsync<ClusterException>(
            () => client.Recovery.RecoverAsync(new() { LostNodes = { 1 } }, default));
        await Assert.ThrowsAsync<ArgumentException>(
            () => client.Recovery.RecoverAsync(new() { AcceptDataLoss = "yes" }, default));
        RecoverResponse plan = await client.Recovery.RecoverAsync(new() { LostNodes = { 2 } }, default);
        await client.Recovery.RecoverAsync(new() { LostNodes = { 2 }, AcceptDataLoss = plan.ClusterId }, default);

        Assert.Subset(
            plan.Groups.Select(group => $"{group.Name} {group.SourceNode}").ToHashSet(),
            new HashSet<string> { "(catalog) 1", "kv 1", "placed 1" });
        Assert.Equal("kept", await client.KeyValueStore("placed").GetStringAsync("k"));
        Assert.Equal("kept", await client.KeyValueStore("kv").GetStringAsync("k"));
    }
}
