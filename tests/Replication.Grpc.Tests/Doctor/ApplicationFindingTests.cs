using Replication.Grpc.Doctor;
using Replication.Hosting;
using Replication.Log;
using Replication.Primitives;
using Replication.Raft.Quorums;

namespace Replication.Grpc.Tests.Doctor;

public sealed class ApplicationFindingTests : DoctorTest
{
    public ApplicationFindingTests() => Members = TestCluster.OnLoopback(1);

    [Fact]
    public async Task A_setting_that_names_no_group_is_a_finding_until_the_group_exists()
    {
        Define = node =>
        {
            node.ReplicatedLogs.Add("events");
            Array.ForEach(["kv", "KV", "events", "later"], name => node.Options.StoreOverrides[name] = new());
            Array.ForEach(["events", "event"], name => node.Options.GroupCommitRules[name] = CopyRule.Majority);
        };
        await StartAsync();
        Assert.Equal(4, (await FindAsync(FindingKind.UnusedSetting)).Length);

        await Client.CreateStoreAsync("later", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });

        Assert.Equal(
            [
                "GroupCommitRules on node 1 names 'event'", "StoreOverrides on node 1 names 'KV'",
                "StoreOverrides on node 1 names 'events'",
            ],
            (await FindAsync(FindingKind.UnusedSetting)).Select(evidence => evidence.Split(',')[0]));
    }

    [Fact]
    public async Task The_doctor_names_the_consumer_that_holds_retention_back()
    {
        Define = node => node.ReplicatedLogs.Add("events");
        await StartAsync();
        IReplicatedLog log = Client.ReplicatedLog("events");
        await log.AppendBatchAsync([.. Enumerable.Repeat(new LogMessage(new byte[10]), 4)]);
        await log.ClaimConsumerAsync("billing", "a", TimeSpan.FromHours(1));
        await log.ClaimConsumerAsync("search", "a", TimeSpan.FromHours(1), LogStart.End);
        await log.SetRetentionAsync(new() { MaxBytes = 40 });
        Assert.Empty(await FindAsync(FindingKind.HeldRetention));

        await log.SetRetentionAsync(new() { MaxBytes = 30 });
        Assert.Contains("for consumer 'billing'", Assert.Single(await FindAsync(FindingKind.HeldRetention)));

        await log.SetRetentionAsync(new() { MaxBytes = 30, WaitUpToBytes = 0 });
        await Wait.UntilAsync(async () => await log.GetInfoAsync() is { Count: 3, Retention.WaitUpToBytes: 0 });
        Assert.Empty(await FindAsync(FindingKind.HeldRetention));
    }

    private async Task<string[]> FindAsync(FindingKind kind) =>
        [.. (await Client.ExamineAsync()).Findings.Where(each => each.Kind == kind).Select(each => each.Evidence)];
}
