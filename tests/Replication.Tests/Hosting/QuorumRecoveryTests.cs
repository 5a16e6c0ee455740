using Replication.Hosting;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>Two of three nodes are gone for good.</summary>
[Trait("Size", "Large")]
public sealed class QuorumRecoveryTests
{
    private const int Keys = 20;
    private const string Heading = "today, by me";
    private static readonly string[] Groups = [Store, "audit"];

    [Fact]
    public async Task The_node_that_is_left_goes_on_with_all_it_has_and_new_ones_join()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        int left = await LeaveOneAsync(cluster);

        QuorumRecovery recovery =
            QuorumRecovery.Execute(cluster.DiskOf(left), ClusterId, Heading, Groups);

        GroupInspection found = Assert.Single(recovery.Found.Groups, group => group.Name == Store);
        Assert.Equal([1, 2, 3], found.Membership.Members.Select(member => member.Id.Value));
        ReplicaHost host = await cluster.StartNodeAsync(left);
        await AssertAllThereAsync(host);
        Assert.Equal([left], host.Status(Store).Raft.Membership.Members.Select(member => member.Id.Value));

        await cluster.StartJoinerAsync(4);
        ReplicaHost last = await cluster.StartJoinerAsync(5);
        using CancellationTokenSource patience = new(Patience);
        foreach (string group in Groups)
        {
            await host.ChangeMembershipAsync(
                group, new MembershipChange { Voters = [Member(4), Member(5)] }, patience.Token);
        }

        await cluster.StopNodeAsync(host);
        await AssertAllThereAsync(last);
    }

    [Fact]
    public async Task A_recovery_happens_as_a_whole_or_not_at_all_and_is_written_down_before()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        InMemoryFileSystem disk = cluster.DiskOf(await LeaveOneAsync(cluster));
        List<InMemoryFileSystem> crashes = [];
        InterceptingFileSystem watched = new(disk, _ => crashes.Add(disk.CrashClone()));

        QuorumRecovery recovery = QuorumRecovery.Execute(watched, ClusterId, Heading, Groups);

        crashes.Add(disk.CrashClone());
        int done = 0;
        foreach (InMemoryFileSystem crash in crashes)
        {
            DataDirectoryInspection after = DataDirectoryInspection.Read(crash, Groups);
            Assert.False(after.IsDamaged);
            Assert.Equal(after.IsRecoveryDue ? 2 : 1, after.Incarnation);
            if (after.IsRecoveryDue)
            {
                done++;
                Assert.Equal($"{Heading}\n\n{recovery.Describe()}", Text(ReadAll(crash, recovery.AuditFile)));
            }
        }

        Assert.InRange(done, 1, crashes.Count - 1);
    }

    [Fact]
    public async Task The_first_start_after_it_is_made_again_if_it_crashes()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        int left = await LeaveOneAsync(cluster);
        InMemoryFileSystem disk = cluster.DiskOf(left);
        QuorumRecovery.Execute(disk, ClusterId, Heading, Groups);
        List<InMemoryFileSystem> crashes = [];
        InterceptingFileSystem watched = new(disk, _ =>
        {
            lock (crashes)
            {
                crashes.Add(disk.CrashClone());
            }
        });

        await AssertAllThereAsync(await cluster.StartNodeAsync(left, watched));

        int half = 0;
        DataDirectoryInspection[] all;
        lock (crashes)
        {
            all = [.. crashes.Select(crash => DataDirectoryInspection.Read(crash, Groups))];
        }

        foreach (DataDirectoryInspection after in all)
        {
            Assert.False(after.IsDamaged);
            int alone = after.Groups.Count(group => group.Membership.Members.Count == 1);
            Assert.True(after.IsRecoveryDue || alone == after.Groups.Count, "The others would be waited for.");
            half += after.IsRecoveryDue && alone > 0 ? 1 : 0;
        }

        Assert.True(half > 0, "No crash came between the first change and the last.");
        InMemoryFileSystem again = crashes[Array.FindLastIndex(all, after => after.IsRecoveryDue)];
        await cluster.StopNodeAsync(Assert.Single(cluster.Hosts));
        await AssertAllThereAsync(await cluster.StartNodeAsync(left, again));
    }

    [Fact]
    public async Task What_can_not_be_recovered_is_refused_and_stays_as_it_is()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        int left = await LeaveOneAsync(cluster);
        InMemoryFileSystem disk = cluster.DiskOf(left);

        Refused(disk, Guid.NewGuid(), "not to cluster");
        InMemoryFileSystem damaged = disk.CrashClone();
        using (IFile log = damaged.Open("wal/log.0", FileOpenMode.Existing))
        {
            log.Write(200, [1, 2, 3, 4]);
        }

        Refused(damaged, ClusterId, "wal/log.0");
        Assert.Equal(1, DataDirectoryInspection.Read(disk).Incarnation);
        QuorumRecovery.Execute(disk, ClusterId, Heading);
        Refused(disk, ClusterId, "has already run");
        await cluster.StartNodeAsync(left);
        Refused(disk, ClusterId, "locked");
    }

    private static void Refused(InMemoryFileSystem disk, Guid clusterId, string reason) => Assert.Contains(
        reason,
        Assert.Throws<DataDirectoryException>(
            () => QuorumRecovery.Execute(disk, clusterId, Heading)).Message,
        StringComparison.Ordinal);

    /// <summary>Writes keys, and stops all nodes; the one to go on with was a follower that has them all.</summary>
    private static async Task<int> LeaveOneAsync(TestCluster cluster)
    {
        ReplicaHost leader = await cluster.LeaderAsync();
        for (int i = 0; i < Keys; i++)
        {
            await leader.KeyValueStore(Store).PutAsync(Bytes($"key{i}"), Bytes($"{i}"));
        }

        ReplicaHost follower = cluster.Hosts.First(host => host != leader);
        await AssertAllThereAsync(follower);
        foreach (ReplicaHost host in cluster.Hosts.ToArray())
        {
            await cluster.StopNodeAsync(host);
        }

        return follower.NodeId.Value;
    }

    private static async Task AssertAllThereAsync(ReplicaHost host)
    {
        for (int i = 0; i < Keys; i++)
        {
            KeyValueReadResult read = await host.KeyValueStore(Store).GetAsync(Bytes($"key{i}"));
            Assert.Equal($"{i}", Text(read.Value));
        }
    }

    private static byte[] ReadAll(InMemoryFileSystem disk, string path)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        byte[] content = new byte[file.Length];
        file.Read(0, content);
        return content;
    }
}
