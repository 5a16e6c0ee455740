using Replication.Cluster.Standby;
using Replication.Geo;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class StatusTests : RegionsTest
{
    [Fact]
    public async Task A_group_without_a_copy_makes_the_recovery_point_unknown()
    {
        await PairAsync();
        await West.Standby.UpdateAsync(new() { Exclude = ["other"] });
        await East.Nodes.Client.CreateStoreAsync("other");
        await West.Nodes.Client.CreateStoreAsync("other");
        await West.Nodes.Client.KeyValueStore("other").PutAsync("k", "own");

        await West.Standby.UpdateAsync(new() { Include = ["other"] });

        foreach (Region region in new[] { East, West })
        {
            StandbyStatus status = await region.ReportsAsync(
                each => Find(each, "other").State == CopyState.Unprotected && Find(each, "kv").Rpo is not null);
            Assert.Null(status.Rpo);
        }

        await UntilAsync(() => West.Host.StandbyAgent.Record!.Awaits("other"));
        Assert.Null((await West.Standby.FailoverAsync()).Rpo);
    }

    [Fact]
    public async Task The_status_names_the_clusters_and_says_why_failover_is_off()
    {
        await PairAsync(TimeSpan.FromSeconds(2));
        StandbyStatus status = await West.ReportsAsync(each => each.FailsOverAutomatically);
        Assert.Equal(("west", "east", null), (status.Name, status.PeerName, status.FailoverObstacle));

        await North.StopAsync();
        foreach (Region region in new[] { East, West })
        {
            status = await region.ReportsAsync(each => !each.FailsOverAutomatically);
            Assert.Contains($"{North.Address}", status.FailoverObstacle, StringComparison.Ordinal);
        }

        await East.StopAsync();
        await West.Standby.FailoverAsync(new() { IsPrimaryStopped = true });
        status = await West.Standby.GetStatusAsync();
        Assert.Equal((GeoRole.Primary, GeoRole.Primary), (status.Role, status.PeerRole));
        Assert.True(status.PeerEpoch < status.Epoch);
        Assert.Contains("'standby failback'", status.FailoverObstacle, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_primary_does_not_repeat_the_last_report_of_a_silent_standby()
    {
        await PairAsync(TimeSpan.FromSeconds(2));

        await West.StopAsync();

        StandbyStatus status = await East.ReportsAsync(each => each.SinceContact > TimeSpan.FromSeconds(6));
        Assert.StartsWith("The standby has not been heard from for", status.FailoverObstacle, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_standby_that_is_still_joining_has_not_lost_its_data()
    {
        await StartAsync();
        await Task.WhenAll(East.ReportsAsync(each => each.Peer is null), West.ReportsAsync(each => each.Peer is null));
        StandbyMessage join = new(StandbyCall.Join)
        {
            From = West.Nodes.Id,
            Record = StandbyRecord.None,
            Definition = new(East.Address) { Target = West.Address with { ClusterId = West.Nodes.Id } },
        };

        // The standby has yet to get the reply.
        StandbyMessage.DecodeReply(
            await East.Host.StandbyAgent.CallAsync(join.Encode(), new(IsOperator: true), default));
        await Task.Delay(1_000);

        Assert.Empty((await East.Standby.GetStatusAsync()).Problems);
        Assert.Null(West.Host.StandbyAgent.Record);
        await West.FollowAsync(East);
        await East.IsCoveredAsync();
    }
}
