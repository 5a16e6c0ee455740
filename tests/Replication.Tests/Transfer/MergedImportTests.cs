using System.Text;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Geo;
using static Replication.TxnOperation;
using static Replication.Tests.Geo.Merging.ActiveActiveTests;

namespace Replication.Tests.Transfer;

public sealed class MergedImportTests
{
    [Fact]
    public async Task An_import_sets_merged_keys_of_each_type_however_often_it_runs()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);
        await west.Store.RunAsync(Increment("c1", 5));
        await ExpectAsync("c1=5", east);
        const string Keys = "c1=42 c2=-7 c3=0 own=3 r1=9 r2=London s1=";

        for (int run = 0; run < 2; run++)
        {
            ImportResult result = await ImportAsync(east, $"c2=1 {Keys}", new() { AllowDuplicates = true });
            Assert.Equal(8, result.Imported);
            await ExpectAsync(Keys, east);
        }

        await ExpectAsync(Keys.Replace("own=3 ", "", StringComparison.Ordinal), west);
        using MemoryStream file = new();
        await west.Store.ExportAsync(file, new() { Consistency = ReadConsistency.ConsistentPrefix });
        await west.Store.RunAsync(Increment("c1", 5), Delete("c2"), Delete("s1"));
        file.Position = 0;
        await west.Store.ImportAsync(file);
        await ExpectAsync(Keys.Replace("own=3 ", "", StringComparison.Ordinal), west);
    }

    [Theory]
    [InlineData("c2=many")]
    [InlineData("s1=x")]
    [InlineData("r2=x\",\"ttlMs\":\"60000")]
    public async Task A_record_that_the_link_refuses_is_found_before_anything_is_written(string record)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);

        foreach (bool isDryRun in (bool[])[true, false])
        {
            var error = await Assert.ThrowsAsync<ImportFormatException>(
                () => ImportAsync(east, $"c1=1 r1=x {record} own=1", new() { DryRun = isDryRun }));
            Assert.Equal(3, error.Line);
        }

        Assert.Empty(await east.DumpAsync());
    }

    private static Task<ImportResult> ImportAsync(Site site, string pairs, ImportOptions options)
    {
        IEnumerable<string> lines = pairs.Split(' ').Select(pair => pair.Split('='))
            .Select(pair => $$"""{"key":"{{pair[0]}}","value":"{{pair[1]}}"}""");
        return site.Store.ImportAsync(new MemoryStream(Encoding.UTF8.GetBytes(string.Join('\n', lines))), options);
    }
}
