using Replication.Access;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

public sealed class ReaderPolicyTests
{
    private const string Policy = """
        version: 1
        principals:
          support: [{subject: ada}]
        rules:
          - {principals: [support], stores: [kv], prefixes: [m/], allow: [read], mask: [card]}
          - {principals: [support], stores: [kv], prefixes: [m/b, m/d], deny: [read]}

        """;

    private static readonly FederatedReadOptions Ada = new(Principal: new() { Subject = "ada" });

    [Fact]
    public async Task Hidden_keys_and_masked_fields_affect_no_item_count_coverage_or_token()
    {
        await using AccessController access = new(AccessPolicy.Parse(Policy));
        for (int seed = 0; seed < 100; seed++)
        {
            Random random = new(seed);
            string[] visible = Keys("ac");
            RangeQuery query = new(KeyRange.All) { Limit = random.Next(1, 6), Reverse = seed % 2 == 0 };
            Assert.Equal(await ObserveAsync([]), await ObserveAsync(Keys("bd")));

            string[] Keys(string initials) => [.. Enumerable.Range(0, random.Next(12))
                .Select(_ => random.GetString(initials, 1) + random.GetString("abcd", random.Next(3))).Distinct()];

            async Task<string[]> ObserveAsync(string[] hidden)
            {
                FakeSource source = new() { MaxPage = random.Next(1, 5) };
                Array.ForEach([.. visible, .. hidden], key =>
                    source.Data[key] = $$"""{"name":"{{key}}","card":{{random.Next()}}}""");
                await using FederatedReader reader = Open(access, source);
                Assert.Equal(visible.Length, (await reader.ScanPageAsync(query with { CountOnly = true }, Ada)).Count);
                List<FederatedPage> pages = await reader.ScanPagesAsync(query, Ada).ToListAsync();
                KeyValueItem[] items = [.. pages.SelectMany(page => page.Items)];
                Assert.Equal(visible.Length, items.Count(item => Text(item.Value).Contains("name")));
                return
                [
                    .. pages.Select(page => $"{page.Count} {page.ResumeToken} {page.Coverage}"),
                    .. items.Select(item => Text(item.Key) + Text(item.Value)),
                    .. (await reader.MultiGetAsync([.. items.Select(i => i.Key)], Ada)).Select(v => Text(v.Value)),
                ];
            }
        }
    }

    [Fact]
    public async Task A_denied_read_reaches_no_source()
    {
        await using AccessController access = new(AccessPolicy.Parse(Policy));
        FakeSource source = new("a", "b");
        await using FederatedReader reader = Open(access, source);
        await Assert.ThrowsAsync<AccessDeniedException>(async () => await reader.GetAsync("m/a"));
        await Assert.ThrowsAsync<AccessDeniedException>(async () => await reader.ScanPageAsync(new(KeyRange.All)));
        await Assert.ThrowsAsync<AccessDeniedException>(async () => await reader.MultiGetAsync(["m/a", "m/b"], Ada));
        Assert.Throws<AccessDeniedException>(() => reader.Explain("m/b", Ada));
        Assert.Equal(0, source.Calls);
    }

    [Theory]
    [InlineData("placement")]
    [InlineData("egress")]
    public async Task A_new_residency_rule_applies_to_the_next_page(string rule)
    {
        await using AccessController access = new(AccessPolicy.Parse(Policy));
        FakeSource source = new("a", "c");
        await using FederatedReader reader = Open(access, source);
        await using IAsyncEnumerator<FederatedPage> scan = reader.ScanPagesAsync(
            new(KeyRange.All) { Limit = 1 }, new(Principal: new() { Subject = "ada", Region = "eu" }))
            .GetAsyncEnumerator();
        Assert.True(await scan.MoveNextAsync());
        access.Update(AccessPolicy.Parse(Policy + $"residency: [{{stores: [kv], prefixes: [m/], {rule}: [eu]}}]"));
        var error = await Assert.ThrowsAsync<FederatedReadException>(async () => await scan.MoveNextAsync());
        Assert.Equal((CoverageStatus.Denied, 1), (error.Failure.Status, source.Calls));
    }

    private static FederatedReader Open(AccessController access, FakeSource source) => new(options =>
    {
        (options.Access, options.Region) = (access, "us");
        options.AddSource("data", source, "us");
        options.AddSource("broken", new FakeSource { Before = Fail });
        options.Mount("m/", "data");
        options.Mount("hidden/", "broken");
    });
}
