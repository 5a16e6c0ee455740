using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Tests.Placement;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

/// <summary>The level of a new cluster, and the nodes that come late.</summary>
[Trait("Size", "Large")]
public sealed class FoundingLevelTests
{
    [Fact]
    public async Task A_majority_of_founders_starts_with_every_feature_and_the_late_one_follows()
    {
        await using TestCluster cluster = await StartAsync(founders: []);
        await cluster.StartNodeAsync(1, Prepare(1, ClusterLevel.None));
        await cluster.StartNodeAsync(2, Prepare(2, ClusterLevel.None));

        Assert.Equal(GroupFormat.Guarded, await WriteAsync(cluster));
        await cluster.UntilRecordedAsync();

        ReplicaHost late = await cluster.StartNodeAsync(3, Prepare(3, ClusterLevel.None));
        await cluster.UntilRecordedAsync();
        Assert.Equal("new", await late.KeyValueStore(Store).GetStringAsync("1"));
    }

    [Fact]
    public async Task Founders_that_restart_between_their_first_election_and_the_gate_do_not_wait_for_a_late_one()
    {
        bool dropsReports = true;
        await using TestCluster cluster = await StartAsync(
            CatalogCluster.Configure, founders: [],
            wrap: inner => new FilteredPeers(inner) { Drops = (_, sent) => dropsReports && sent is CatalogMessage });
        InMemoryFileSystem[] disks = [Prepare(1, FormatLevels.Newest), Prepare(2, FormatLevels.Newest)];
        await cluster.StartNodeAsync(1, disks[0]);
        await cluster.StartNodeAsync(2, disks[1]);
        await cluster.LeaderAsync();
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));

        dropsReports = false;
        await cluster.StartNodeAsync(1, disks[0]);
        await cluster.StartNodeAsync(2, disks[1]);

        await cluster.UntilRecordedAsync();
        Assert.Equal(GroupFormat.Guarded, await WriteAsync(cluster));
    }

    [Fact]
    public async Task A_late_founder_that_held_the_upgrade_in_the_bootstrap_keeps_the_level_down()
    {
        await using TestCluster cluster = await StartAsync(CatalogCluster.Configure, founders: []);
        await cluster.StartNodeAsync(1, Prepare(1, ClusterLevel.Standby));
        await cluster.StartNodeAsync(2, Prepare(2, ClusterLevel.Standby));

        Assert.Equal(GroupFormat.Segmented, await WriteAsync(cluster));
        Assert.Equal([new(3)], cluster.Node(1).Record.WaitingFor);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_older_witness_cannot_join_once_a_node_has_agreed_to_the_gate(bool hasRecord)
    {
        await using TestCluster cluster = await StartAsync(
            CatalogCluster.Configure, founders: [Member(1), Member(2)],
            wrap: inner => new FilteredPeers(inner)
            {
                IsOlder = node => node.Value == 3,
                Drops = (_, sent) => !hasRecord && sent is CatalogMessage message
                    && CatalogCodec.ReadPacket(message.Packet) is FoundingRequest,
            });
        ReplicaHost one = cluster.Node(1);
        await (hasRecord
            ? cluster.UntilRecordedAsync()
            : UntilAsync(() => one.FindGroup(Store)!.Gate!.Level.Promised == FormatLevels.Newest));
        MembershipChange change = new() { Voters = [Member(3) with { IsWitness = true }] };

        var refusal = await Assert.ThrowsAsync<ClusterException>(() => one.ChangeMembershipAsync(Store, change));
        await Assert.ThrowsAsync<ClusterException>(() => one.ClusterCalls.ChangeNodeListAsync(change, default));

        Assert.Contains("Node 3 runs an older release", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("(1 2)", $"{one.Status(Store).Raft.Membership}");
    }

    private static InMemoryFileSystem Prepare(int id, ClusterLevel level)
    {
        InMemoryFileSystem disk = new();
        NodeIdentity identity = new(ClusterId, new(id), Guid.NewGuid());
        using FoundingDirectory directory = FoundingDirectory.Open(disk, identity, [Member(1), Member(2), Member(3)])!;
        directory.Prepare();
        directory.RecordLevel(level);
        return disk.CrashClone();
    }

    // Returns the format in which the store took the write.
    private static async Task<int> WriteAsync(TestCluster cluster)
    {
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).PutStringAsync("1", "new");
        return leader.FindGroup(Store)!.Gate!.Format;
    }
}
