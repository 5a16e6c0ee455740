using Recipes;
using Replication.Backup;

namespace Replication.Grpc.Tests.Continuity;

[Trait("Size", "Large")]
public sealed class DormantBackupTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("replication-dormant-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_backup_takes_a_dormant_group_from_another_node_or_is_partial()
    {
        bool hasCode = true;
        await using TestCluster cluster = new(TestCluster.OnLoopback(3))
        {
            Define = node =>
            {
                if (hasCode)
                {
                    node.StateMachines.Add("counter", new Counter());
                }
            },
        };
        await cluster.StartAllAsync();
        await cluster[3].StateMachine<Counter>("counter").ProposeAsync(BitConverter.GetBytes(5L));
        await Wait.UntilAsync(() => cluster[3].Placement.View.Placement.HasRecord);
        hasCode = false;
        await cluster.StopNodeAsync(cluster[3]);
        await cluster.StartNodeAsync(3);
        DirectoryBackupStorage backups = new(_folder);

        BackupInfo whole = await cluster.Connect(3).BackupAsync(backups);
        BackupException partial = await Assert.ThrowsAsync<BackupException>(
            () => cluster.Connect(options => options.DiscoverMembers = false, 3).BackupAsync(backups));

        Assert.Equal(["counter", "kv"], whole.Groups.Select(group => group.Name).Order());
        Assert.Contains("is partial: it lacks counter", partial.Message, StringComparison.Ordinal);
    }
}
