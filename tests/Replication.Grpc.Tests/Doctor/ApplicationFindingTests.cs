using System.Buffers;
using Replication.Backup;
using Replication.Grpc.Doctor;
using Replication.Hosting;
using Replication.StateMachines;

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
        RemoteReplicatedLog log = Client.ReplicatedLog("events");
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

    [Fact]
    public async Task A_snapshot_that_throws_fails_a_backup_at_once_and_is_a_finding()
    {
        Define = node => node.StateMachines["broken"] = new BrokenMachine();
        await StartAsync();
        (await Cluster[1].StateMachine<BrokenMachine>("broken").ProposeAsync(new byte[1])).EnsureCommitted();

        DirectoryInfo folder = Directory.CreateTempSubdirectory();
        BackupException error = await Assert.ThrowsAsync<BackupException>(
            () => Cluster[1].BackupAsync(new DirectoryBackupStorage(folder.FullName)));
        folder.Delete(recursive: true);

        Assert.Contains("FormatException: no format", error.Message);
        Assert.Contains("FormatException: no format", Assert.Single(await FindAsync(FindingKind.FailingSnapshot)));
    }

    private async Task<string[]> FindAsync(FindingKind kind) =>
        [.. (await Client.ExamineAsync()).Findings.Where(each => each.Kind == kind).Select(each => each.Evidence)];

    private sealed class BrokenMachine : IStateMachine
    {
        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
        {
        }

        public IStateMachineSnapshot CaptureSnapshot() => throw new FormatException("no format");

        public void RestoreSnapshot(Stream source) => throw new NotSupportedException();
    }
}
