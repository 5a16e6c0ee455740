using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

public sealed class SnapshotTests
{
    private const long LogBytesMax = 1 << 20;

    [Fact]
    public async Task A_member_that_was_away_while_the_log_was_given_up_gets_a_snapshot()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync(
            "--checkpoint-log-bytes", "64KiB", "--log-bytes-max", $"{LogBytesMax}");
        int follower = await cluster.FollowerAsync();
        cluster[follower].Kill();
        await cluster[follower].WaitForExitAsync(Wait.Patience);

        int written = await WriteAsync(cluster, bytes: 3 * LogBytesMax);
        NodeView view = (await cluster.Client.ViewAsync(await cluster.LeaderAsync()))!;
        Assert.InRange(view.LogBytes, 0, LogBytesMax);

        await cluster.StartAsync(follower);
        await cluster.CatchUpAsync(follower);
        await cluster[follower].Log.WaitForAsync("the state is that of a snapshot now");

        // With the other follower gone, what the snapshot brought counts to the majority.
        int leader = await cluster.LeaderAsync();
        int other = cluster.NodeIds.First(id => id != follower && id != leader);
        cluster[other].Kill();
        await cluster.PutAsync("after", "all are back");
        Assert.Equal("all are back", await cluster.GetAsync("after"));
        Assert.Equal($"{written - 1}", await cluster.GetAsync($"key{written - 1}"));
    }

    private static async Task<int> WriteAsync(NodeCluster cluster, long bytes)
    {
        byte[] filler = new byte[4000];
        int written = 0;
        while (written * filler.Length < bytes)
        {
            KeyValueBatch batch = new KeyValueBatch()
                .Put(ClusterCalls.Bytes($"key{written}"), ClusterCalls.Bytes($"{written}"))
                .Put(ClusterCalls.Bytes("filler"), filler);
            KeyValueWriteResult result = await cluster.Client.Store.TryWriteAsync(batch);
            Assert.NotEqual(RejectReason.LogFull, result.Reason);
            written += result.Outcome == WriteOutcome.Committed ? 1 : 0;
        }

        return written;
    }
}
