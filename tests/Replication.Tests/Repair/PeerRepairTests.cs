using Replication.Hosting;
using Replication.Storage.Files;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

[Trait("Size", "Large")]
public sealed class PeerRepairTests : RepairTest
{
    [Fact]
    public async Task The_leader_and_a_follower_are_repaired_from_the_third_replica()
    {
        await StartAsync(3);
        int leader = (await Cluster.LeaderAsync()).NodeId.Value;
        int follower = (leader % 3) + 1;

        Flip(leader, ValueFile(leader));
        Disk(follower).Delete(ValueFile(follower));

        await Task.WhenAll(FindsDamageAsync(leader), FindsDamageAsync(follower));
        await PutAsync(leader, "later", Value);
        await Task.WhenAll(ServesAsync(leader), ServesAsync(follower), ServesAsync(follower, "later"));
    }

    [Fact]
    public async Task A_replica_with_the_longest_log_is_repaired_without_a_leader()
    {
        await StartAsync(3);
        await StopAsync(3);
        await PutAsync(1, "later", Value);
        await ServesAsync(2, "later");
        await StopAsync(1);
        Flip(2, ValueFile(2));
        await FindsDamageAsync(2);

        await RestartAsync(3);

        await Task.WhenAll(ServesAsync(2), ServesAsync(3, "later"));
    }

    [Fact]
    public async Task A_node_starts_with_a_truncated_table_or_a_corrupt_manifest()
    {
        await StartAsync(3);
        foreach (string path in new[] { ValueFile(3), $"{FolderOf(Store)}/manifest" })
        {
            string old = FilePath.Name(ValueFile(3));
            await StopAsync(3);
            using (IFile file = Disk(3).Open(path, FileOpenMode.Existing))
            {
                file.SetLength(100);
            }

            await RestartAsync(3);

            await FindsDamageAsync(3);
            await ServesAsync(3);
            await UntilAsync(() => !Disk(3).List(FolderOf(Store)).Contains(old));
        }
    }
}
