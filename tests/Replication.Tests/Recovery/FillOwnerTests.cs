using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Backup.Scheduling;
using Replication.Cluster.Recovery;
using Replication.Cluster.Recovery.Shell;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Placement;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.Tests.Recovery.LostNodesTests;

namespace Replication.Tests.Recovery;

/// <summary>Whose backup fills a group without a survivor.</summary>
[Trait("Size", "Large")]
public sealed class FillOwnerTests
{
    [Fact]
    public async Task A_backup_of_another_cluster_with_the_same_id_needs_consent()
    {
        MemoryStorage staging = new();
        await using (TestCluster other = await PlacedCluster.StartAsync(1))
        {
            await other.CreatePlacedAsync("p", 1, 2);
            await WriteAsync(other, PartitionName.GroupsOf("p", 2));
            await RetryAsync(() => other.Node(1).BackupAsync(staging));
        }

        await using TestCluster cluster = await PlacedCluster.StartAsync(2);
        await cluster.CreatePlacedAsync("p", 1, 2);
        string lost = PartitionName.GroupsOf("p", 2).Except(cluster.Node(1).Groups).Single();
        ReplicaHost one = await LoseAsync(cluster, 2);
        RecoveryRequest fill = Request(2) with { Fill = [lost], Backups = staging };

        await RefusedAsync(one, fill, "was taken by another cluster");
        Assert.Equal(RecoveryProgress.None, one.Recovery.Progress);
        RecoveryResult result = await one.Recovery.RecoverAsync(fill with { AllowsOtherCluster = true }, default);

        Assert.NotNull(Assert.Single(result.Replacements).Owner);
        Assert.Equal(lost, await ReadAsync(one, lost));
    }

    [Theory]
    [InlineData(true, 7, 5, null, "")]
    [InlineData(false, 7, 1, true, "from before a restore")]
    [InlineData(false, 7, 5, true, "linked cluster")]
    [InlineData(false, 7, 9, false, "restored later")]
    [InlineData(false, 8, 5, false, "no history in common")]
    public void A_backup_is_judged_by_its_nodes_history_and_incarnation(
        bool sharesNode, long lineage, int incarnation, bool? isRelated, string words)
    {
        Guid directory = Guid.NewGuid();
        ClusterHistory cluster = new(default, new Dictionary<string, GroupState> { ["a"] = StateOf(7, 5) }, false);
        GroupState copy =
            StateOf(lineage, incarnation) with { Directories = [sharesNode ? directory : Guid.NewGuid()] };

        BackupOwner? owner =
            BackupOwner.Find(new(1, 1, default, null, [new(copy, false, [])]), cluster, [directory], incarnation: 5);

        Assert.Equal(isRelated, owner?.IsRelated);
        Assert.Contains(words, owner?.Description ?? "", StringComparison.Ordinal);

        static GroupState StateOf(long lineage, int incarnation) =>
            new("a", GroupKind.KeyValueStore, "", incarnation, 1, 1, 1, HistoryIds.First(lineage << 40));
    }
}
