using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Tests.Catalog;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

public sealed class CatchUpTests
{
    private const string Audit = "audit";

    [Theory]
    [InlineData(Store)]
    [InlineData(Audit)]
    public async Task A_new_member_of_an_upgraded_group_gets_files_whose_membership_names_it(string group)
    {
        ConcurrentQueue<string> changes = new();
        await using TestCluster cluster = new() { Configure = options => options.CheckpointLogBytes = 64 << 10 };
        ReplicaHost leader = await StartLeaderAsync(cluster, group, changes.Enqueue);
        await WriteCheckpointsAsync(leader, group);

        ReplicaHost learner = await AddLearnerAsync(cluster, leader, group);

        await AssertCaughtUpAsync(leader, learner, group);
        Assert.DoesNotContain(changes, change => change.Contains(DirectoryLayout.Snapshots, StringComparison.Ordinal));
        Assert.True(learner.Status(group).CheckpointId.Index >= leader.Status(group).Raft.MembershipIndex);
    }

    private static async Task<ReplicaHost> StartLeaderAsync(TestCluster cluster, string group, Action<string> before)
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        await cluster.StartNodeAsync(1, new InterceptingFileSystem(disk, before));
        return await cluster.LeaderAsync(group);
    }

    private static async Task<ReplicaHost> AddLearnerAsync(TestCluster cluster, ReplicaHost leader, string group)
    {
        // A learner that responds before the leader has applied the change may get a state from before it.
        await CatalogCluster.RetryAsync(() => leader.ChangeMembershipAsync(group, new() { Learners = [Member(2)] }));
        return await cluster.StartJoinerAsync(2);
    }

    private static Task WriteCheckpointsAsync(ReplicaHost leader, string group)
    {
        long target = leader.Status(group).AppliedId.Index.Value + 30;
        Random random = new((int)target);
        return UntilAsync(async () =>
        {
            bool isDone = leader.Status(group).CheckpointId.Index.Value >= target;
            string value = random.GetHexString(10_000);
            await (group == Store ? PutAsync(value) : AppendAsync(value));
            return isDone;
        });

        async Task PutAsync(string value) => await leader.KeyValueStore(group).PutStringAsync(value[..8], value);

        async Task AppendAsync(string value) => await leader.ReplicatedLog(group).AppendStringAsync(value);
    }

    private static async Task AssertCaughtUpAsync(ReplicaHost leader, ReplicaHost learner, string group)
    {
        await UntilAsync(() => learner.Status(group).AppliedId == leader.Status(group).AppliedId);
        Assert.True(EngineOf(learner).Store.Current.Generation > 0, "The learner installed no state.");
        await UntilAsync(() => ValuesOf(leader).SequenceEqual(ValuesOf(learner)));

        LsmEngine EngineOf(ReplicaHost host) => (LsmEngine)host.FindGroup(group)!.Engine!;

        string[] ValuesOf(ReplicaHost host)
        {
            using IKeyValueSnapshot state = EngineOf(host).CaptureSnapshot();
            return [.. state.Scan(default, default).Select(row => Convert.ToHexString(row.Value.Span))];
        }
    }
}
