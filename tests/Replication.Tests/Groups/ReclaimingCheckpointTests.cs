namespace Replication.Tests.Groups;

public sealed class ReclaimingCheckpointTests
{
    [Fact]
    public void A_checkpoint_that_only_frees_space_waits_until_heavy_writes_end()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, CheckpointLogBytes = 1L << 30 });
        SteppedNode leader = cluster.ElectLeader();
        leader.Machine.UnwrittenBytesPerCommand = 4 << 20;
        cluster.Commit(leader, "first");
        leader.Machine.HasReclaimableSpace = true;
        for (int second = 0; second < 10; second++)
        {
            cluster.RunFor(1);
            cluster.Commit(leader, "next");
        }

        Assert.Equal(LogId.Zero, leader.Status.CheckpointId);

        cluster.RunFor(4);
        Assert.Equal(leader.Status.AppliedId, leader.Status.CheckpointId);
    }
}
