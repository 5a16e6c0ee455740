using Replication.Groups.Repair;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

/// <summary>The third node has room for three quarters of a second copy.</summary>
[Trait("Size", "Large")]
public sealed class TableDropTests : RepairTest
{
    private const int Values = 100;
    private int _written;

    public TableDropTests() =>
        Configure = options => (options.CheckpointLogBytes, options.LogBytesMax) = (256 << 10, 1 << 20);

    [Theory]
    [InlineData(Store)]
    [InlineData(Audit)]
    public async Task A_member_without_room_for_a_second_copy_catches_up_and_returns_the_grant(string group)
    {
        await FallBehindAsync(group);
        var needed = Node(1).Status(group).AppliedId.Index;

        await RestartAsync(3);

        await UntilAsync(() => Node(3).Status(group) is { Damage: null } status && status.AppliedId.Index >= needed);
        await UntilAsync(() => RepairAt(1, group).Grants.Current is null);
        Assert.Equal(0, RepairAt(3, group).Count);
        await ServesAsync(3);
    }

    [Fact]
    public async Task A_damaged_replica_keeps_its_tables_until_the_other_voters_are_a_majority()
    {
        await FillAsync(Store);
        await StopAsync(2);
        await StopAsync(1);
        await UntilAsync(() => !RepairAt(3, Store).Engine.Compactor.IsDue);
        Flip(3, ValueFile(3));
        await FindsDamageAsync(3);
        LeaveRoom(Values * Value.Length / 2);
        await RestartAsync(1);
        await UntilAsync(() => ClientAt(3, Store).Snapshots!.RefusedBytes > 0);

        await Task.Delay(TimeSpan.FromSeconds(3));
        await PutAsync(1, "later", Value);
        Assert.Null(RepairAt(1, Store).Grants.Current);
        Assert.True(RepairAt(3, Store) is { IsActive: true, Drop.IsDropped: false });

        await RestartAsync(2);
        await ServesAsync(3, "later");
    }

    [Fact]
    public async Task An_emptied_replica_keeps_its_log_and_is_never_taken_for_one_with_data()
    {
        await FallBehindAsync(Store);
        GroupInspection before = Inspect().Groups.Single(group => group.Name == Store);
        await RestartAsync(3, new InterceptingFileSystem(Disk(3), FailCopy));
        await UntilAsync(() => Node(3).Fault is not null);
        await StopAsync(3);
        await StopAsync(2);
        await StopAsync(1);

        GroupInspection after = Inspect().Groups.Single(group => group.Name == Store);
        Assert.Equal((before.Last, false), (after.Last, after.IsStateRead));
        Assert.True(after.HardState.CurrentTerm >= before.HardState.CurrentTerm);
        Assert.Contains(Inspect().Findings, finding => finding is { Kind: FileFindingKind.Damage, IsDropMark: true });
        Assert.Matches($"DAMAGED: group {Store} stays", QuorumRecovery.Plan(Disk(3), Store, Audit).Describe());
        await RestartAsync(3);
        await Assert.ThrowsAsync<QuorumUnavailableException>(
            async () => await StoreAt(3).GetAsync(Bytes("key"), ReadConsistency.Eventual));

        await RestartAsync(1);
        await ServesAsync(3, $"key{_written - 1}");

        DataDirectoryInspection Inspect() => DataDirectoryInspection.Read(Disk(3), Store, Audit);

        static void FailCopy(string change)
        {
            if (change.EndsWith(".shipped", StringComparison.Ordinal))
            {
                throw new StorageFailedException("The disk failed.");
            }
        }
    }

    private GroupClient ClientAt(int node, string group) => Node(node).FindGroup(group)!.Client;

    private GroupRepair RepairAt(int node, string group) => ClientAt(node, group).Repair!;

    private async Task FillAsync(string group)
    {
        await StartAsync(3);
        await WriteAsync(group, Values);
        await UntilAsync(() => RepairAt(3, group).Engine.Store.FileBytes > Values * Value.Length * 3 / 4);
    }

    private async Task FallBehindAsync(string group)
    {
        await FillAsync(group);
        await StopAsync(3);
        await WriteAsync(group, Values / 3);
        Squeeze(group);
    }

    private void Squeeze(string group) => LeaveRoom(RepairAt(1, group).Engine.Store.FileBytes * 3 / 4);

    private void LeaveRoom(long bytes) =>
        Disk(3).CapacityBytes += new ReplicaHostOptions().DiskReserveBytes + bytes - Disk(3).GetFreeBytes();

    private async Task WriteAsync(string group, int count)
    {
        for (int i = 0; i < count; i++)
        {
            await (group == Store ? PutAsync(1, $"key{_written++}", Value) : UntilAsync(async () =>
                (await Node(1).ReplicatedLog(Audit).TryAppendAsync(Value)).Outcome == WriteOutcome.Committed));
        }
    }
}
