using System.IO.Hashing;
using Replication.Geo;

namespace Replication.Tests.Geo;

/// <summary>The log of a <see cref="Site"/>.</summary>
internal static class LogSites
{
    public const string Name = "audit";

    public static ReplicatedLog Log(this Site site) => site.HostOf(Name)!.ReplicatedLog(Name);

    public static ReplicatedLog GeoLog(this Site site) =>
        site.Log().WithDurability(WriteDurability.GeoAcked(Site.Link));

    public static GroupLinks LogLinks(this Site site) => site.HostOf(Name)!.Links(Name);

    public static Task UntilLogAsync(this Site site, Func<GeoStatus, bool> condition) =>
        Wait.UntilAsync(async () => condition(await site.LogLinks().GetStatusAsync()));

    public static async Task FollowLogAsync(this Site site, Site source)
    {
        await site.LogLinks().CreateAsync(site.From(source));
        await site.UntilLogAsync(status => status is { IsSeeding: false, Links: [{ Rpo: not null }] });
    }

    public static async Task RestartLogAsync(this Site site)
    {
        await site.RestartAsync();
        await (await site.Cluster.LeaderAsync(Name)).ReadBarrierAsync(Name);
    }

    public static Task AppendManyAsync(this Site site, int count, int bytes = 1) => Task.WhenAll(
        Enumerable.Range(0, count).Select(at => site.Log().AppendStringAsync($"{at}".PadRight(bytes))));

    /// <summary>Lists the records that are kept, with everything that a link must preserve.</summary>
    public static async Task<(long Position, long Timestamp, ulong Hash)[]> RecordsAsync(
        this ReplicatedLog log, long from = 1)
    {
        try
        {
            return await log.ReadAsync(from, ReadConsistency.ConsistentPrefix)
                .Select(at => (at.Position, at.Timestamp.Value, XxHash3.HashToUInt64(at.Value.Span))).ToArrayAsync();
        }
        catch (LogTrimmedException error)
        {
            return await log.RecordsAsync(error.FirstPosition);
        }
    }

    /// <summary>Checks that a standby equals its primary as soon as a GeoAcked append returns.</summary>
    public static async Task AssertMirrorsAsync(this Site standby, Site primary)
    {
        await primary.GeoLog().AppendStringAsync("last");
        Assert.Equal(await primary.Log().RecordsAsync(), await standby.Log().RecordsAsync());
    }
}
