using System.IO.Compression;
using Replication.Geo;
using static Replication.Tests.Geo.Merging.ActiveActiveTests;

namespace Replication.Tests.Geo;

/// <summary>Opens the data directories of linked clusters, from a fixture or from this build.</summary>
[Trait("Size", "Large")]
public sealed class LinkFormatTests : IDisposable
{
    private static readonly string[] Names = ["east", "west", "north", "south"];
    private readonly string _root = Directory.CreateTempSubdirectory("replication-links-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("format3.zip")]
    [InlineData("9b31b873.zip")]
    [InlineData("format4.zip")]
    [InlineData("4b21e51e.zip")]
    [InlineData("10761f4c.zip")]
    [InlineData("255ae747.zip")]
    [InlineData(null)]
    public async Task Roles_reports_and_merge_state_are_kept_and_the_links_resume(string? fixture)
    {
        await (fixture is null ? WriteAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Geo", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("LINK_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        await using Sites sites = new();
        Site[] all = await OpenAsync(sites, minute: 10);
        (Site east, Site west, Site north, Site south) = (all[0], all[1], all[2], all[3]);
        foreach (GroupLinks links in new[] { east.Links, east.LogLinks() })
        {
            Assert.True(await links.GetStatusAsync() is { Role: GeoRole.Standby, Epoch: 2 });
            Assert.Equal("lost", TestCluster.Text((await links.ReadDivergenceAsync(1).SingleAsync()).Value));
        }

        Assert.Equal(["kept", "padding", "tail"], (await east.DumpAsync()).Select(line => line.Split(' ')[0]));
        Assert.Equal(3, (await east.Log().RecordsAsync()).Length);
        Assert.Equal("north", TestCluster.Text((await north.Links.ReadConflictsAsync().SingleAsync()).Loser.Value));
        await ExpectAsync("c=7 r=south s1=", south);

        Array.ForEach(all, site => site.IsCutOff = false);
        await west.Store.PutAsync("new", "", durability: WriteDurability.GeoAcked(Site.Link));
        Assert.Equal(await west.DumpAsync(), await east.DumpAsync());
        await east.AssertMirrorsAsync(west);
        await ExpectAsync("c=17 r=south s1=", north, south);
    }

    private static Task CheckpointedAsync(Site site, string group) => Wait.UntilAsync(() =>
        site.Host.Status(group).CheckpointId.Index.Value > 0);

    private Task<Site[]> OpenAsync(Sites sites, int minute)
    {
        FixedDate time = new(new(2026, 1, 1, 0, minute, 0, TimeSpan.Zero));
        return Task.WhenAll(Names.Select(name => sites.OpenAsync(_root, name, time)));
    }

    // Leaves checkpoints with a log tail, except in the south, which replays all its commands.
    private async Task WriteAsync()
    {
        await using Sites sites = new();
        Site[] all = await OpenAsync(sites, minute: 0);
        (Site east, Site west, Site north, Site south) = (all[0], all[1], all[2], all[3]);
        Array.ForEach(all, site => site.IsCutOff = false);
        await Task.WhenAll(east.Store.PutAsync("kept", "", TimeSpan.FromDays(1)), east.Log().AppendStringAsync("kept"));
        await Task.WhenAll(west.FollowAsync(east), west.FollowLogAsync(east), JoinAsync(south, north));

        (east.IsCutOff, north.IsCutOff) = (true, true);
        await Task.WhenAll(north.Store.IncrementAsync("c", 2), north.Store.PutAsync("r", "north"));
        await Task.WhenAll(east.Store.PutAsync("lost", "lost"), east.Log().AppendStringAsync("lost"), Task.Delay(20));
        await Task.WhenAll(west.Links.FailoverAsync(Site.Link), west.LogLinks().FailoverAsync(Site.Link));
        await Task.WhenAll(
            south.Store.IncrementAsync("c", 5), south.Store.PutAsync("r", "south"), south.Store.PutAsync("s1", ""));
        (east.IsCutOff, north.IsCutOff) = (false, false);
        await Task.WhenAll(east.Links.FailbackAsync(Site.Link), east.LogLinks().FailbackAsync(Site.Link));
        await ExpectAsync("c=7 r=south s1=", north, south);

        byte[] padding = new byte[100_000];
        await Task.WhenAll(
            west.Store.PutAsync("padding", padding), north.Store.PutAsync("padding", padding),
            west.AppendManyAsync(1, padding.Length));
        await Task.WhenAll(all[..3].Select(site => CheckpointedAsync(site, TestCluster.Store)));
        await Task.WhenAll(all[..2].Select(site => CheckpointedAsync(site, LogSites.Name)));
        await west.Store.PutAsync("tail", "", durability: WriteDurability.GeoAcked(Site.Link));
        await west.GeoLog().AppendStringAsync("tail");
        north.IsCutOff = true;
        await north.Store.DeleteAsync("padding");
        await north.Store.IncrementAsync("c", 10);
    }

    private sealed class FixedDate(DateTimeOffset start) : TimeProvider
    {
        private readonly long _started = System.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => start + GetElapsedTime(_started);
    }
}
