using Replication.Backup;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Tests.Geo;
using Replication.Tests.Geo.Merging;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Log;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class ClockJumpTests
{
    private readonly SkippingClock _clock = new();

    [Fact]
    public async Task A_single_node_serves_and_warns_until_an_operator_confirms_its_clock()
    {
        using TornTailTests.LineLog log = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(1, time: _clock);
        await ExpectDayAsync(0, cluster);
        Shift(60);
        await ExpectDayAsync(0, cluster);
        cluster.Loggers = log;
        await cluster.RestartAllAsync();
        await ExpectDayAsync(0, cluster);
        await LoggedAsync(log, "confirm-clock");

        ReplicaHost host = await cluster.LeaderAsync();
        await host.CreateGroupAsync(new("new", GroupKind.KeyValueStore));
        Assert.Equal(0, DayOf((await host.KeyValueStore("new").PutAsync("k", "v")).Position.Timestamp));
        await Assert.ThrowsAsync<ArgumentException>(() => host.ConfirmClockAsync(DateTimeOffset.UtcNow));
        Assert.NotNull(host.UnconfirmedClockJump);
        Assert.True(await host.ConfirmClockAsync(_clock.GetUtcNow()));
        Assert.Equal(60, DayOf(ClockFile.Read(cluster.DiskOf(1))));
        Assert.False(await host.ConfirmClockAsync(_clock.GetUtcNow()));
        await LoggedAsync(log, "corrected or confirmed");
        await cluster.RestartAllAsync();
        await ExpectDayAsync(60, cluster);
    }

    [Fact]
    public async Task The_nodes_of_a_cluster_that_was_off_for_two_months_confirm_each_other()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(2, time: _clock);
        await ExpectDayAsync(0, cluster);
        await cluster.StopAllAsync();
        Shift(60);

        Assert.NotNull((await cluster.StartNodeAsync(1)).UnconfirmedClockJump);
        await cluster.StartNodeAsync(2);

        await UntilAsync(() => cluster.Hosts.All(host => host.UnconfirmedClockJump is null));
        await ExpectDayAsync(60, cluster);
    }

    [Fact]
    public async Task A_new_node_with_a_wrong_clock_leads_with_the_time_of_its_cluster()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        ReplicaHost first = await cluster.LeaderAsync();
        await ExpectDayAsync(0, cluster);
        Shift(365);
        cluster.Time = _clock;
        ReplicaHost joiner = await cluster.StartJoinerAsync(2);

        await first.ChangeMembershipAsync(Store, new() { Voters = [Member(2) with { Priority = 2 }] });

        await cluster.LeaderAsync(node: 2);
        await ExpectDayAsync(0, cluster);
        Assert.NotNull(joiner.UnconfirmedClockJump);
    }

    [Theory]
    [InlineData(false, 40)]
    [InlineData(true, 0)]
    public async Task A_node_that_was_idle_for_long_restarts_from_its_saved_time(bool isDamaged, int day)
    {
        // A log commits nothing by itself as time passes.
        await using TestCluster cluster = await StartAsync(
            define: definition => definition.KeyValueStores.Clear(), time: _clock, founders: [Member(1)]);
        await (await cluster.LeaderAsync("audit")).ReplicatedLog("audit").AppendAsync(Bytes("a"));
        await cluster.Hosts.Single().ListStoresAsync();
        foreach (int days in (int[])[20, 40])
        {
            Shift(20);
            await UntilAsync(() => DayOf(ClockFile.Read(cluster.DiskOf(1))) == days);
        }

        await cluster.StopNodeAsync(cluster.Hosts.Single());
        if (isDamaged)
        {
            AtomicFile.Replace(cluster.DiskOf(1), ClockFile.Name, "damaged"u8);
        }

        ReplicaHost host = await cluster.StartNodeAsync(1);
        await host.ReplicatedLog("audit").AppendAsync(Bytes("b"));
        Assert.Equal(day, DayOf((await host.ReplicatedLog("audit").ReadAsync(2).FirstAsync()).Timestamp));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(60)]
    public async Task A_restored_node_trusts_the_time_of_the_backup_rather_than_of_the_last_write(int daysLater)
    {
        using SingleNode folder = new();
        DirectoryBackupStorage location = new(folder.Root);
        Shift(-90);
        await using TestCluster cluster = await StoreClusters.StartAsync(1, time: _clock);
        await ExpectDayAsync(-90, cluster);
        Shift(90);
        await cluster.Hosts.Single().BackupAsync(location);
        await cluster.StopAllAsync();
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(location, disk, ClusterId, Member(1));
        Shift(daysLater);

        ReplicaHost host = await cluster.StartNodeAsync(1, disk);

        Assert.Equal(daysLater > 0, host.UnconfirmedClockJump is not null);
        await ExpectDayAsync(0, cluster);
    }

    [Theory]
    [InlineData(0, 365)]
    [InlineData(1, 365)]
    [InlineData(60, 60)]
    public async Task Merging_continues_during_and_after_a_jump(int daysOff, int jump)
    {
        await using Sites sites = new();
        SkippingClock right = new();
        Site east = await sites.AddAsync("east", time: _clock);
        Site west = await sites.AddAsync("west", time: right);
        await ActiveActiveTests.JoinAsync(west, east);
        Shift(jump);
        await east.RestartAsync();
        right.Shift(TimeSpan.FromDays(daysOff));
        await west.Cluster.Hosts.Single().ConfirmClockAsync(right.GetUtcNow());

        await east.Store.PutAsync("r1", "a");
        await west.Store.PutAsync("r2", "b");
        await ActiveActiveTests.ExpectAsync("r1=a r2=b", east, west);
        Shift(daysOff - jump);
        await east.RestartAsync();

        Assert.Equal(daysOff, DayOf((await east.Store.PutAsync("r1", "c")).Position.Timestamp));
        await ActiveActiveTests.ExpectAsync("r1=c r2=b", east, west);
    }

    [Theory]
    [InlineData(30)]
    [InlineData(8 * 24 * 60)]
    public async Task Restored_records_age_from_the_restore(int minutesLater)
    {
        using SingleNode folder = new();
        DirectoryBackupStorage location = new(folder.Root);
        await using TestCluster cluster = await StartAsync(time: _clock, founders: [Member(1)]);
        ReplicatedLog log = (await cluster.LeaderAsync("audit")).ReplicatedLog("audit");
        await log.AppendBatchAsync(LogStreams.Batch(3));
        await log.SetRetentionAsync(new() { MaxAge = TimeSpan.FromMinutes(20) });
        await cluster.Hosts.Single().BackupAsync(location);
        await cluster.StopAllAsync();
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(location, disk, ClusterId, Member(1));
        _clock.Shift(TimeSpan.FromMinutes(minutesLater));
        await cluster.StartNodeAsync(1, disk);
        log = (await cluster.LeaderAsync("audit")).ReplicatedLog("audit");

        await log.AssertOnlySizeTrimsAsync();

        _clock.Shift(TimeSpan.FromMinutes(21));
        await log.TrimAsync(1);
        await UntilAsync(() => log.LocalInfo!.Count == 0);
    }

    private static Task LoggedAsync(TornTailTests.LineLog log, string text) =>
        UntilAsync(() => log.Lines.Any(line => line.Contains(text, StringComparison.Ordinal)));

    private static int DayOf(HybridTimestamp time) => DayOf(time.UnixMilliseconds);

    private static int DayOf(long unixMilliseconds) =>
        (int)Math.Round((DateTimeOffset.FromUnixTimeMilliseconds(unixMilliseconds) - DateTimeOffset.UtcNow).TotalDays);

    private static async Task ExpectDayAsync(int day, TestCluster cluster) =>
        Assert.Equal(day, DayOf((await (await cluster.KvAsync()).PutAsync("k", "v")).Position.Timestamp));

    private void Shift(int days) => _clock.Shift(TimeSpan.FromDays(days));
}
