using Replication.Federation;

namespace Replication.SystemTests.Databases;

/// <summary>Checks that apply to both servers.</summary>
internal static class SourceChecks
{
    /// <summary>Kills a server that holds the keys 1 to 500 after the first page, restarts it, and resumes.</summary>
    public static async Task KillDuringScanAsync(DatabaseServer server, IFederatedSource source)
    {
        await using FederatedReader reader = Mount(source);
        RangeQuery query = new(KeyRange.All) { Limit = 100 };
        FederatedPage page = await reader.ScanPageAsync(query);
        List<KeyValueItem> items = [.. page.Items];
        Assert.True(page.HasMore);

        await server.KillAsync();
        await Assert.ThrowsAsync<FederatedReadException>(
            () => reader.ScanPageAsync(query, default, page.ResumeToken).AsTask());
        FederatedReadOptions partial = new(Partial: PartialResults.AllowAny);
        CoverageEntry gap = Assert.Single((await reader.ScanPageAsync(query, partial, page.ResumeToken)).Coverage);
        Assert.Equal(CoverageStatus.Missing, gap.Status);
        Assert.DoesNotContain("127.0.0.1", gap.Reason);
        Assert.True(gap.Range.Contains("db/99"u8) && !gap.Range.Contains(items[^1].Key.Span));

        await server.StartAsync();
        await Wait.UntilAsync(async () => (await reader.GetAsync("db/1", partial)).Found);
        items.AddRange(await reader.ScanPagesAsync(query, default, page.ResumeToken).SelectMany(p => p.Items)
            .ToListAsync());
        Assert.Equal(Enumerable.Range(1, 500).Select(n => $"db/{n}").Order(StringComparer.Ordinal),
            items.Select(item => item.KeyAsString()));
    }

    /// <summary>Expects a copy in which the key "a" has the value "old".</summary>
    public static async Task AssertCopyAsync(IFederatedSource source)
    {
        foreach (string text in (string[])["linearizable", "lease", "bounded:1s", "session"])
        {
            ReadConsistency level = ReadConsistency.Parse(text);
            await Assert.ThrowsAsync<QuorumUnavailableException>(() => source.GetAsync("a", level).AsTask());
            await Assert.ThrowsAsync<QuorumUnavailableException>(() => source.GetAsync("absent", level).AsTask());
            await Assert.ThrowsAsync<QuorumUnavailableException>(
                () => source.ScanPageAsync(default, default, 1, level).AsTask());
        }

        KeyValueReadResult read = await source.GetAsync("a", ReadConsistency.Parse("linearizable,prefix"));
        Assert.Equal([ReadLevel.ConsistentPrefix], source.Capabilities.Levels);
        Assert.Equal(("old", ReadLevel.ConsistentPrefix, null), (read.ValueAsString(), read.Level, read.Staleness));
    }

    public static async Task<IEnumerable<string>> ValuesAsync(this IFederatedSource source) =>
        (await source.ScanPageAsync(default, default, 100)).Items.Select(item => item.ValueAsString());

    public static async Task<string> ScanErrorAsync<T>(this IFederatedSource source)
        where T : Exception => (await Assert.ThrowsAsync<T>(source.ValuesAsync)).ToString();

    public static FederatedReader Mount(IFederatedSource source) => new(options =>
    {
        SourceOptions limits = options.AddSource("db", source);
        (limits.Timeout, limits.BreakDuration) = (TimeSpan.FromMinutes(2), TimeSpan.FromSeconds(0.5));
        options.Mount("db/", "db");
    });
}
