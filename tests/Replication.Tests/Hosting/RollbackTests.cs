using Replication.Cluster.Record;
using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>A disk that was put back to an image of the running node: it has seen every start.</summary>
public sealed class RollbackTests
{
    [Fact]
    public async Task A_node_that_lost_what_it_had_acknowledged_stops_for_good_and_the_others_go_on()
    {
        // One group only, and a catalog at rest: there the older copy could acknowledge what the newer one lacks.
        await using TestCluster cluster =
            await TestCluster.StartAsync(define: definition => definition.ReplicatedLogs.Clear());
        ReplicaHost follower = await cluster.FollowerAsync();
        int node = follower.NodeId.Value;
        await PutAsync(cluster, "before");
        await CatchUpAsync(cluster, follower);
        await UntilAsync(() => follower.CatalogGroup?.Own is CatalogMachine { Placement.Roster.Groups: var groups }
            && groups.Values.Any(group => group.IsKnown));
        InMemoryFileSystem image = cluster.DiskOf(node).CrashClone();
        await PutAsync(cluster, "after");
        await CatchUpAsync(cluster, follower);
        await cluster.StopNodeAsync(follower);

        ReplicaHost old = await cluster.StartNodeAsync(node, image);
        TaskCompletionSource faulted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (old.Faulted.Register(faulted.SetResult))
        {
            await faulted.Task.WaitAsync(Patience);
        }

        Assert.Contains("its disk was restored from an older copy",
            Assert.IsAssignableFrom<DataDirectoryException>(old.Fault).Message, StringComparison.Ordinal);
        await cluster.StopNodeAsync(old);
        Assert.Contains("is an older copy", (await Assert.ThrowsAsync<DataDirectoryException>(
            () => cluster.StartNodeAsync(node, image))).Message, StringComparison.Ordinal);
        Assert.True(DataDirectoryInspection.Read(image, Store).IsRolledBack);
        await PutAsync(cluster, "without it");

        // What it had is still there.
        await cluster.StartNodeAsync(node);
        await PutAsync(cluster, "with it");
    }

    [Fact]
    public async Task A_node_whose_log_alone_is_older_does_not_start()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost follower = await cluster.FollowerAsync();
        int node = follower.NodeId.Value;
        InMemoryFileSystem disk = cluster.DiskOf(node);
        await cluster.StopNodeAsync(follower);
        InMemoryFileSystem image = disk.CrashClone();
        await cluster.StopNodeAsync(await cluster.StartNodeAsync(node));
        foreach (string name in disk.List("wal"))
        {
            Copy(image, disk, $"wal/{name}");
        }

        // A refused start must not make the log look newer to the next one.
        for (int start = 0; start < 3; start++)
        {
            DataDirectoryException error =
                await Assert.ThrowsAsync<DataDirectoryException>(() => cluster.StartNodeAsync(node));
            Assert.Contains("was opened 1 times, but the node last recorded an open count of 2", error.Message,
                StringComparison.Ordinal);
        }
    }

    private static void Copy(InMemoryFileSystem from, InMemoryFileSystem to, string path)
    {
        using IFile source = from.Open(path, FileOpenMode.Existing);
        byte[] bytes = new byte[source.Length];
        source.Read(0, bytes);
        to.Delete(path);
        using IFile target = to.Open(path, FileOpenMode.New);
        target.Write(0, bytes);
    }

    private static async Task PutAsync(TestCluster cluster, string key)
    {
        ReplicaHost leader = await cluster.LeaderAsync();
        KeyValueWriteResult result = await leader.KeyValueStore(Store).TryPutAsync(Bytes(key), Bytes("value"));
        Assert.Equal(WriteOutcome.Committed, result.Outcome);
    }

    private static async Task CatchUpAsync(TestCluster cluster, ReplicaHost follower)
    {
        LogIndex committed = (await cluster.LeaderAsync()).Status(Store).Raft.CommitIndex;
        await Wait.UntilAsync(() => follower.Status(Store).AppliedId.Index >= committed);
    }
}
