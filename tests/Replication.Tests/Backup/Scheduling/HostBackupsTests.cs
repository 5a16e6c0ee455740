using System.Collections.Concurrent;
using Replication.Backup;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

[Trait("Size", "Large")]
public sealed class HostBackupsTests
{
    [Fact]
    public async Task A_backup_moves_with_leadership()
    {
        MemoryStorage shared = new();
        ConcurrentDictionary<int, bool> writing = [];
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
        {
            (options.Backup.To, options.Backup.Interval) = ("memory", TimeSpan.FromSeconds(1));
            options.Backup.UseStorage(_ => new MemoryStorage
            {
                Files = shared.Files,
                Before = (call, token) =>
                    call is ['c', ..] ? StallAsync(options.NodeId.Value, token) : Task.CompletedTask,
            });
        });

        foreach (int node in (int[])[1, 2])
        {
            await Wait.UntilAsync(async () =>
            {
                if (await cluster.LeaderAsync("audit") is var leader && leader.NodeId.Value != node)
                {
                    await leader.TransferLeadershipAsync("audit", new(node));
                }

                return writing.Keys.SequenceEqual([node]);
            });
        }

        release.SetResult();
        await Wait.UntilAsync(() => cluster.Hosts.All(host => host.BackupStatus!.Age is not null));

        async Task StallAsync(int node, CancellationToken token)
        {
            writing[node] = true;
            try
            {
                await release.Task.WaitAsync(token);
            }
            finally
            {
                writing.TryRemove(node, out _);
            }
        }
    }

    [Fact]
    public void Bad_settings_are_named()
    {
        ReplicaHostOptions options = new() { Backup = { To = "s3://bucket", Interval = default, Keep = "0" } };

        Assert.Matches(
            $"BackupTo.*{nameof(BackupScheduleOptions.UseStorage)}.*BackupInterval is 00.*BackupKeep is '0'",
            string.Join(' ', ReplicaHostOptionsValidator.Check(options)));
    }
}
