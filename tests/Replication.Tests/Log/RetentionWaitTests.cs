using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Tests.StateMachines;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Log;

/// <summary>The default wait of retention, for a consumer that needs the last 8 of 10 records of 10 bytes.</summary>
[Trait("Size", "Large")]
public sealed class RetentionWaitTests : IDisposable
{
    private readonly TestReplica _replica = new(isLog: true);
    private readonly FakeGroupClient _group;
    private readonly ReplicatedLog _log;

    public RetentionWaitTests()
    {
        _group = new(_replica) { NowMilliseconds = 1000 };
        _log = new(_group, _replica.Log!, 1 << 20, Hour);
    }

    private LogHead Head => _replica.Log!.PublishedHead!;

    public void Dispose() => _replica.Dispose();

    [Theory]
    [InlineData(GroupFormat.Guarded, 40, null, false, 3)]
    [InlineData(GroupFormat.Guarded, 30, null, false, 5)]
    [InlineData(GroupFormat.Guarded, 30, null, true, 8)]
    [InlineData(GroupFormat.Guarded, 30, 0, false, 8)]
    [InlineData(GroupFormat.Guarded, 30, 70, true, 4)]
    [InlineData(GroupFormat.Segmented, 30, null, false, 8)]
    [InlineData(GroupFormat.Segmented, 30, 0, false, 8)]
    public async Task A_size_limit_waits_up_to_twice_its_size(int format, int max, int? wait, bool isLow, long first)
    {
        LogRetention policy = new() { MaxBytes = max, WaitUpToBytes = wait };
        await FillAsync(format, policy);

        Assert.Equal(first, await RetainAsync(isLow));
        Assert.Equal(policy, _log.LocalInfo!.Retention);
    }

    [Fact]
    public async Task An_age_limit_that_an_older_release_stored_waits_for_seven_days_after_the_gate()
    {
        await FillAsync(GroupFormat.Segmented, new() { MaxAge = Hour });
        await UpgradeAsync(GroupFormat.Guarded);

        Assert.False(RetentionRules.IsHeld(Head, _group.NowMilliseconds));
        _group.NowMilliseconds += (long)(TimeSpan.FromDays(7) + (Hour / 2)).TotalMilliseconds;
        Assert.Equal(3, await RetainAsync());
        Assert.True(RetentionRules.IsHeld(Head, _group.NowMilliseconds));
        Assert.Equal(["c"], RetentionRules.ConsumersAtStart(Head));

        _group.NowMilliseconds += (long)Hour.TotalMilliseconds;
        Assert.Equal(11, await RetainAsync());
    }

    [Fact]
    public async Task A_log_in_an_older_format_waits_for_its_gate_only_within_the_bound()
    {
        await FillAsync(GroupFormat.Upgraded, new() { MaxBytes = 50 });
        Assert.True(RetentionRules.NeedsNewerFormat(Head));

        await _log.AppendBatchAsync(Batch(1));
        Assert.False(RetentionRules.NeedsNewerFormat(Head));
    }

    [Fact]
    public async Task An_idle_log_stops_waiting_when_a_follower_has_less_than_a_fifth_of_its_disk_free()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options => options.DiskReserveBytes = 16 << 20);
        ReplicaHost leader = await cluster.LeaderAsync("audit");
        ReplicatedLog log = leader.ReplicatedLog("audit");
        await log.AppendBatchAsync(Batch(10));
        await log.ClaimConsumerAsync("c", "a", Hour, LogStart.At(3));
        await log.SetRetentionAsync(new() { MaxAge = TimeSpan.FromMilliseconds(1) });
        await Wait.UntilAsync(() => log.LocalInfo!.FirstPosition > 1);
        Assert.Equal(3, log.LocalInfo!.FirstPosition);

        InMemoryFileSystem disk = cluster.DiskOf(cluster.Hosts.First(host => host != leader).NodeId.Value);
        using (IFile ballast = disk.Open("ballast", FileOpenMode.New))
        {
            ballast.SetLength(128 << 20);
        }

        // A sixth is free, which is more than the reserve.
        disk.CapacityBytes = (disk.CapacityBytes - disk.GetFreeBytes()) * 6 / 5;
        await Wait.UntilAsync(() => log.LocalInfo!.Count == 0);
    }

    private async Task FillAsync(int format, LogRetention policy)
    {
        await UpgradeAsync(format);
        await _log.AppendBatchAsync(Batch(10));
        await _log.ClaimConsumerAsync("c", "a", Hour, LogStart.At(3));
        await _log.SetRetentionAsync(policy);
    }

    private async Task UpgradeAsync(int format) =>
        await _group.ProposeAsync(new LogUpkeep(1, 7) { Format = format }.ToPayload(), default);

    // Also checks that the leader would propose this entry, and no further one.
    private async Task<long> RetainAsync(bool isDiskLow = false)
    {
        Assert.True(RetentionRules.DueAt(Head, isDiskLow) <= _group.NowMilliseconds);
        await _group.ProposeAsync(LogControl.Retain(maxStep: 0, isDiskLow).ToPayload(), default);
        Assert.False(RetentionRules.DueAt(Head, isDiskLow) <= _group.NowMilliseconds);
        return Head.Bounds.First;
    }
}
