using Replication.Testing.Simulation;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

public sealed class SingleNodeRepairTests : RepairTest
{
    [Fact]
    public async Task A_replica_names_its_damage_across_a_restart_until_the_file_is_put_back()
    {
        await StartAsync(1);
        string path = ValueFile(1);
        await using var watch = StoreAt(1).WatchAsync(new ChangeQuery(KeyRange.All)).GetAsyncEnumerator();
        await watch.MoveNextAsync();
        Task next = watch.MoveNextAsync().AsTask();

        Flip(1, path);

        await RefusesAsync(next, path);
        Assert.False(StoreAt(1).Replica.Group.Repair!.Engine.Scrubber.Recheck(path));
        await StopAsync(1);
        ScrubInterval = TimeSpan.Zero;
        await RestartAsync(1);

        Assert.Contains(path, Node(1).Status(Store).Damage, StringComparison.Ordinal);
        await RefusesAsync(ReadAsync(), path);
        Assert.Equal(WriteOutcome.Rejected, (await StoreAt(1).TryPutAsync(Bytes("other"), Value)).Outcome);
        await AppendAsync();

        Flip(1, path);
        await ServesAsync(1);

        async Task ReadAsync() => await StoreAt(1).GetAsync(Bytes("absent"), ReadConsistency.ConsistentPrefix);
    }

    [Fact]
    public async Task An_entry_that_an_io_error_interrupts_is_applied_once_and_whole()
    {
        ScrubInterval = TimeSpan.Zero;
        await StartAsync(1);
        string path = ValueFile(1);
        await StopAsync(1);
        FaultyFileSystem disk = new(Disk(1));
        await RestartAsync(1, disk);
        await PutAsync(1, "before", Value);
        disk.FailOn(call => call.Operation == FileOperation.Read && call.Path == path, 0, DiskError.InputOutput);

        KeyValueWriteResult result = await StoreAt(1).TryWriteAsync(
            new KeyValueBatch().Append(Bytes("first"), Value).Put(Bytes("key"), Value).Append(Bytes("last"), Value));

        Assert.Equal(WriteOutcome.Indeterminate, result.Outcome);
        await FindsDamageAsync(1);
        await Task.WhenAll(ServesAsync(1, "before"), ServesAsync(1, "first"), ServesAsync(1, "last"));
    }

    [Fact]
    [Trait("Files", "Posix")]
    public async Task A_subscription_ends_when_its_log_is_damaged()
    {
        Configure = options => options.CheckpointLogBytes = 64 << 10;
        await StartAsync(1);
        await AppendAsync();
        Task<int> subscription = Node(1).ReplicatedLog(Audit).SubscribeAsync(1000).CountAsync().AsTask();
        string? Table() => Disk(1).List(FolderOf(Audit)).FirstOrDefault(name => Path.GetExtension(name) == ".table");

        await UntilAsync(() =>
        {
            Disk(1).Delete($"{FolderOf(Audit)}/{Table() ?? "none"}");
            return Node(1).Status(Audit).Damage is not null;
        });

        await RefusesAsync(subscription, ".table");
        await ServesAsync(1);
    }

    private static async Task RefusesAsync(Task call, string path)
    {
        ReplicationException error = await Assert.ThrowsAnyAsync<ReplicationException>(() => call.WaitAsync(Patience));
        Assert.True(error.IsSafeToRetry);
        Assert.Contains(path, error.Message, StringComparison.Ordinal);
    }

    private Task AppendAsync()
    {
        ReplicatedLog log = Node(1).ReplicatedLog(Audit);
        return UntilAsync(async () => (await log.TryAppendAsync(Value)).Outcome == WriteOutcome.Committed);
    }
}
