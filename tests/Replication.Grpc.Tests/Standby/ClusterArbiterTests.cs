using Replication.Geo;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class ClusterArbiterTests : RegionsTest
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(4);

    [Fact]
    public async Task The_standby_takes_over_from_a_lost_primary_with_its_partitions()
    {
        await PairAsync(Lease);
        await East.Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        await West.IsCoveredAsync(groups: 4);
        await East.PutCopiedAsync("kept");
        Assert.Contains("--force", await FailsAsync(LinkError.WrongState, () => West.Standby.FailoverAsync()));

        await East.StopAsync();

        await PassesAsync(async () =>
            await (await West.Host.OpenPartitionedStoreAsync("parts")).PartitionFor("k").PutAsync("k", "1"));
        await PassesAsync(async () => Assert.Equal("1", await West.Store().GetStringAsync("kept")));

        // The former primary has no lease, although it cannot hear of its successor.
        West.IsUnreachable = East.IsUnreachable = true;
        await East.StartAsync();
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().GetStringAsync("kept"));
        West.IsUnreachable = East.IsUnreachable = false;
        Assert.Empty(await East.FailBackAsync());
        await West.ReportsAsync(status => status.FailsOverAutomatically);

        // It works again in the other direction.
        await West.PutCopiedAsync("second");
        await West.StopAsync();
        await PassesAsync(async () => Assert.Equal("1", await East.Store().GetStringAsync("second")));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Losing_the_arbiter_or_the_standby_stops_nothing(bool isArbiter)
    {
        await PairAsync(Lease);

        await (isArbiter ? North : West).StopAsync();
        await Task.Delay(1.5 * Lease);

        await East.Store().PutAsync("k", "1");
        await (isArbiter ? West : North).StopAsync();
        await UntilAsync(() => !East.Host.StandbyAgent.AcceptsWrites);
        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().PutAsync("k", "2"));
    }

    [Fact]
    public async Task A_standby_that_is_cut_off_leaves_a_primary_that_the_arbiter_sees()
    {
        await PairAsync(Lease);

        West.IsUnreachable = East.IsUnreachable = true;
        await Task.Delay(2 * Lease);

        await East.Store().PutAsync("k", "1");
        Assert.Equal(GeoRole.Standby, West.Host.StandbyAgent.Record!.Role);
    }

    [Fact]
    public async Task A_standby_that_would_lose_too_much_waits_for_an_operator()
    {
        await PairAsync(Lease);
        await West.Standby.UpdateAsync(new() { Arbiter = new(North.Address, "kv", Lease) { MaxLag = 2 * Lease } });
        await West.ReportsAsync(status => status.FailsOverAutomatically);
        await West.Host.Links("kv").PauseAsync("standby");
        await East.Store().PutAsync("lost", "1");
        await West.ReportsAsync(status => status.Rpo > 2 * Lease);

        await East.StopAsync();

        await West.ReportsAsync(s => s.Problems.Any(p => p.Contains("accept the loss", StringComparison.Ordinal)));
        Assert.True((await West.Standby.FailoverAsync()).Rpo > 2 * Lease);
    }

    [Fact]
    public async Task A_forced_failover_waits_until_a_running_primary_has_stopped()
    {
        await PairAsync(Lease);

        // The primary still reaches the arbiter, and cannot hear of its successor.
        West.IsUnreachable = East.IsUnreachable = true;
        await West.Standby.FailoverAsync(new() { Force = true });

        await Assert.ThrowsAsync<NotPrimaryException>(() => East.Store().GetStringAsync("first"));
        await West.Store().PutAsync("k", "1");
    }

    [Fact]
    public async Task Without_the_arbiter_a_failover_or_deletion_needs_the_flag()
    {
        await PairAsync(Lease);
        await Task.WhenAll(North.StopAsync(), East.StopAsync());

        Assert.Contains(
            "--primary-is-stopped",
            await FailsAsync(LinkError.WrongState, () => West.Standby.FailoverAsync(new() { Force = true })));
        Assert.Contains(
            "--primary-is-stopped", await FailsAsync(LinkError.WrongState, () => West.Standby.DeleteAsync()));
        await West.Standby.FailoverAsync(new() { IsPrimaryStopped = true });
        await West.Store().PutAsync("k", "1");

        await North.StartAsync();
        await UntilAsync(() => !West.Host.StandbyAgent.Record!.IsLeaseWaived);
    }

    [Fact]
    public async Task An_arbiter_that_has_lost_its_data_is_reported_and_one_command_repairs_it()
    {
        await PairAsync(Lease);

        await North.ReturnEmptyAsync(keepsId: true);
        await East.ReportsAsync(s => s.Problems.Any(p => p.Contains("update --arbiter", StringComparison.Ordinal)));
        await West.ReportsAsync(s => s.Problems.Any(p => p.Contains("update --arbiter", StringComparison.Ordinal)));
        await West.Standby.UpdateAsync(new() { Arbiter = new(North.Address, "kv", Lease) });

        await East.ReportsAsync(status => status is { FailsOverAutomatically: true, Problems: [] });
        await West.SwitchOverAsync();
        await West.PutCopiedAsync("k");
        await West.StopAsync();
        await PassesAsync(async () => Assert.Equal("1", await East.Store().GetStringAsync("k")));
    }
}
