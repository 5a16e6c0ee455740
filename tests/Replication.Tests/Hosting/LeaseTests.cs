using System.Globalization;
using Replication.Hosting;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>Reads by a leader's lease on real hosts.</summary>
[Trait("Size", "Large")]
public sealed class LeaseTests
{
    [Fact]
    public async Task The_leader_answers_by_its_lease_and_the_others_say_that_they_asked()
    {
        await using TestCluster cluster = await StartAsync(
            options => options.LeaseDuration = TimeSpan.FromMilliseconds(900));
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes("1"));

        KeyValueReadResult read = await ReadByLeaseAsync(leader);
        Assert.Equal("1", Text(read.Value));
        Assert.True(read.AppliedId.Index >= read.Version);
        ReplicaHost follower = cluster.Hosts.First(host => host != leader);
        KeyValueReadResult elsewhere = await GetAsync(follower, ReadConsistency.LeaseLinearizable);
        Assert.Equal((ReadLevel.Linearizable, "1"), (elsewhere.Level, Text(elsewhere.Value)));
        Assert.Equal(ReadLevel.Linearizable, (await GetAsync(leader, ReadConsistency.Linearizable)).Level);
    }

    [Fact]
    public async Task Without_leases_every_read_asks()
    {
        await using TestCluster cluster = await StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes("1"));
        Assert.Equal(ReadLevel.Linearizable, (await GetAsync(leader, ReadConsistency.LeaseLinearizable)).Level);
    }

    // The kernel's uptime is CLOCK_BOOTTIME, cut to hundredths of a second. SuspendTests runs this where the other
    // clocks are a day behind it.
    [LinuxFact("Reads /proc/uptime.")]
    public async Task A_lease_ends_at_a_moment_of_the_clock_that_counts_suspension()
    {
        const decimal LeaseSeconds = 0.9m;
        decimal before = UptimeSeconds();
        await using TestCluster cluster = await StartAsync(
            options => options.LeaseDuration = TimeSpan.FromSeconds((double)LeaseSeconds));
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes("1"));

        long until;
        do
        {
            await ReadByLeaseAsync(leader);
            until = leader.Status(Store).Raft.LeaseUntil.Nanoseconds;
        }
        while (until == 0);

        Assert.InRange(until / 1e9m, before, UptimeSeconds() + LeaseSeconds);
    }

    private static decimal UptimeSeconds() =>
        decimal.Parse(File.ReadAllText("/proc/uptime").Split(' ')[0], CultureInfo.InvariantCulture);

    // The first round after the entry with the duration brings the lease.
    private static async Task<KeyValueReadResult> ReadByLeaseAsync(ReplicaHost leader)
    {
        using CancellationTokenSource patience = new(Patience);
        KeyValueReadResult read;
        do
        {
            patience.Token.ThrowIfCancellationRequested();
            read = await GetAsync(leader, ReadConsistency.LeaseLinearizable);
        }
        while (read.Level != ReadLevel.LeaseLinearizable);

        return read;
    }

    private static async Task<KeyValueReadResult> GetAsync(ReplicaHost host, ReadConsistency consistency) =>
        await host.KeyValueStore(Store).GetAsync(Bytes("a"), consistency);
}
