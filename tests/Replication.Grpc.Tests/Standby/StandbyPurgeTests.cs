using Replication.Hosting;

namespace Replication.Grpc.Tests.Standby;

[Trait("Size", "Large")]
public sealed class StandbyPurgeTests : RegionsTest
{
    private readonly string[] _secrets = [Markers.New(), Markers.New(), Markers.New(), Markers.New()];

    [Fact]
    public async Task A_purge_on_the_primary_covers_the_standby_and_its_kept_copies()
    {
        await PairAsync();
        await East.Host.CreateStoreAsync("tenant");
        await East.PutCopiedAsync(_secrets[0], "tenant");
        await East.Store().PutAsync(_secrets[1], Markers.Padded(_secrets[2], 100_000));
        long position = await East.Host.OpenLog("events").AppendStringAsync(_secrets[3]);
        await Wait.UntilAsync(() => _secrets.All(secret => Markers.Find(West.Nodes, secret) is not []));
        await East.Host.DeleteStoreAsync("tenant");
        await East.Store().DeleteAsync(_secrets[1]);
        await East.Host.OpenLog("events").TrimAsync(position + 1);
        await West.ReportsAsync(status => status.KeptCopies.Count == 1);

        PurgeResult result =
            await East.Nodes.Client.PurgeAsync(["kv", "events", "tenant"], new() { StallTimeout = Wait.Patience });

        Assert.Empty(result.Remaining);
        Assert.Empty(Markers.Find(East.Nodes, _secrets).Concat(Markers.Find(West.Nodes, _secrets)));
        await East.PutCopiedAsync("later");
        await West.SwitchOverAsync();
        Assert.Equal("1", await West.Store().GetStringAsync("first"));
    }

    [Fact]
    public async Task A_standby_that_is_down_is_named_and_keeps_its_hold()
    {
        await PairAsync();
        await East.PutCopiedAsync(_secrets[0]);
        await West.StopAsync();
        await East.Store().DeleteAsync(_secrets[0]);

        PurgeResult result =
            await East.Nodes.Client.PurgeAsync(["kv"], new() { StallTimeout = TimeSpan.FromSeconds(1) });

        Assert.Contains(result.Remaining, copy => copy.Description.Contains("was not purged"));
        await West.StartAsync();
        await West.IsCoveredAsync();
        Assert.Empty((await East.Nodes.Client.PurgeAsync(["kv"], new() { StallTimeout = Wait.Patience })).Remaining);
        Assert.Empty(Markers.Find(East.Nodes, _secrets).Concat(Markers.Find(West.Nodes, _secrets)));
    }
}
