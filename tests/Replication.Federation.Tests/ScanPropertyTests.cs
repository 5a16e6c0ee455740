using Microsoft.Extensions.Time.Testing;
using static Replication.Federation.Tests.FakeSource;

namespace Replication.Federation.Tests;

/// <summary>Compares scans over random nested, renamed and merged mounts with a sorted dictionary.</summary>
public sealed class ScanPropertyTests
{
    [Theory]
    [InlineData(PartialResults.Fail)]
    [InlineData(PartialResults.AllowAny)]
    public async Task A_scan_equals_the_sorted_union_of_what_it_covers_across_resumes_and_failures(
        PartialResults partial)
    {
        (int failures, int keys) = (0, 0);
        for (int seed = 0; seed < 150; seed++)
        {
            Layout layout = new(seed) { FailureRate = 0.3 };
            await using FederatedReader first = new(layout.Configure), second = new(layout.Configure);
            RangeQuery query = layout.NextQuery();
            List<FederatedPage> pages = [];
            for (int step = 0; pages is not [.., { HasMore: false }]; step++)
            {
                Assert.True(step < 10_000, $"Seed {seed} makes no progress.");
                layout.Time.Advance(TimeSpan.FromSeconds(3));
                try
                {
                    pages.Add(await (step % 2 == 0 ? first : second)
                        .ScanPageAsync(query, new(Partial: partial), pages.LastOrDefault()?.ResumeToken));
                }
                catch (FederatedReadException) when (partial == PartialResults.Fail)
                {
                    failures++;
                }
            }

            CoverageEntry[] coverage = [.. pages.SelectMany(page => page.Coverage)];
            (string, string)[] expected = layout.Expected(query, (mount, key) =>
            {
                CoverageEntry[] entries = [.. coverage.Where(entry => entry.Range.Contains(Bytes(key)))];
                Assert.Equal(layout.OwnersOf(key).Length, entries.Length);
                return partial == PartialResults.Fail
                    || entries.Any(entry => entry.Status == CoverageStatus.Ok && entry.Source![1..] == $"{mount}");
            });
            Assert.True(
                expected.SequenceEqual(pages.SelectMany(page => page.Items).Select(i => (Text(i.Key), Text(i.Value)))),
                $"Seed {seed} differs.");
            Assert.All(pages[..^1], page => Assert.Equal(query.Limit, page.Count));
            failures += pages.Count(page => !page.Coverage.IsComplete);
            keys += expected.Length;
        }

        Assert.True(failures > 50 && keys > 500, $"Only {failures} failures and {keys} keys were exercised.");
    }

    [Fact]
    public async Task Gets_and_counts_agree_with_the_union()
    {
        for (int seed = 0; seed < 100; seed++)
        {
            Layout layout = new(seed);
            await using FederatedReader reader = new(layout.Configure);
            RangeQuery query = layout.NextQuery() with { CountOnly = true };
            Assert.Equal(layout.Expected(query, (_, _) => true).Length, (await reader.ScanPageAsync(query)).Count);

            Dictionary<string, string> all = layout.Expected(new(KeyRange.All), (_, _) => true).ToDictionary();
            string[] keys = [.. all.Keys, "a", "b", "ab", "aa", "c"];
            IReadOnlyList<FederatedValue> values = await reader.MultiGetAsync([.. keys.Select(Bytes)]);
            Assert.Equal(keys.Select(all.GetValueOrDefault), values.Select(v => v.IsAbsent ? null : Text(v.Value)));
        }
    }

    [Fact]
    public async Task A_damaged_token_and_one_from_another_query_are_refused()
    {
        await using FederatedReader reader = Over(new("a", "b"));
        RangeQuery query = new(KeyRange.All) { Limit = 1 };
        string token = (await reader.ScanPageAsync(query)).ResumeToken!;
        await RefusedAsync(query with { Reverse = true }, token);
        await RefusedAsync(new(KeyRange.Prefix("a")), token);
        for (int i = 1; i < token.Length; i++)
        {
            await RefusedAsync(query, token[..i]);
            await RefusedAsync(query, token[..i] + (char)(token[i] ^ 1) + token[(i + 1)..]);
        }

        Task RefusedAsync(RangeQuery other, string text) =>
            Assert.ThrowsAsync<ArgumentException>(async () => await reader.ScanPageAsync(other, default, text));
    }

    [Fact]
    public async Task Pages_end_at_three_MiB_and_are_read_on_demand()
    {
        string large = new('x', 2 << 20);
        FakeSource source = new() { MaxPage = 1, Data = { ["a"] = large, ["b"] = large, ["c"] = large } };
        await using FederatedReader reader = Over(source);
        Assert.Single((await reader.ScanPagesAsync(new(KeyRange.All)).FirstAsync()).Items);
        Assert.Equal(2, source.Calls);
        Assert.Equal(3, await reader.ScanAsync(KeyRange.All).CountAsync());
    }

    private static FederatedReader Over(FakeSource source) => new(options =>
    {
        options.AddSource("only", source);
        options.Mount("", "only");
    });

    private sealed class Layout
    {
        private readonly Random _random;
        private readonly List<(string Prefix, string SourcePrefix, SortedDictionary<string, string> Data)> _mounts = [];

        public Layout(int seed)
        {
            _random = new(seed);
            for (int count = _random.Next(1, 6); count > 0; count--)
            {
                Dictionary<string, string> data = Enumerable.Range(0, _random.Next(25)).Select(_ => Word(1, 3))
                    .Distinct().ToDictionary(key => key, key => $"{count}:{key}");
                _mounts.Add((Word(0, 2, "ab"), Word(0, 1, "ab"), new(data, StringComparer.Ordinal)));
            }
        }

        public FakeTimeProvider Time { get; } = new();

        public double FailureRate { get; init; }

        public void Configure(FederationOptions options)
        {
            options.TimeProvider = Time;
            for (int i = 0; i < _mounts.Count; i++)
            {
                string[] copies = [$"p{i}", $"s{i}"];
                foreach (string name in copies)
                {
                    Random faults = new(_random.Next());
                    options.AddSource(name, new FakeSource
                    {
                        Data = _mounts[i].Data,
                        MaxPage = _random.Next(1, 6),
                        Before = level =>
                            FailureRate > 0 && faults.NextDouble() < FailureRate ? Fail(level) : Task.CompletedTask,
                    });
                }

                MountOptions mount = options.Mount(_mounts[i].Prefix, copies);
                (mount.Union, mount.SourcePrefix) = (true, _mounts[i].SourcePrefix);
            }
        }

        public RangeQuery NextQuery()
        {
            string[] bounds = [.. new[] { Word(0, 3), Word(0, 3) }.Order(StringComparer.Ordinal)];
            KeyRange range = _random.Next(2) == 0 ? KeyRange.All : new(Bytes(bounds[0]), Bytes(bounds[1]));
            return new(range) { Limit = _random.Next(1, 8), Reverse = _random.Next(2) == 0 };
        }

        public int[] OwnersOf(string key) =>
        [
            .. _mounts.Index().Where(mount => key.StartsWith(mount.Item.Prefix, StringComparison.Ordinal))
                .GroupBy(mount => mount.Item.Prefix.Length, mount => mount.Index).MaxBy(group => group.Key)!,
        ];

        public (string Key, string Value)[] Expected(RangeQuery query, Func<int, string, bool> isCovered)
        {
            IEnumerable<(string Key, string)> all =
                from mount in _mounts.Index()
                from pair in mount.Item.Data
                where pair.Key.StartsWith(mount.Item.SourcePrefix, StringComparison.Ordinal)
                let key = mount.Item.Prefix + pair.Key[mount.Item.SourcePrefix.Length..]
                where key.Length > 0 && query.Range.Contains(Bytes(key)) && OwnersOf(key).Contains(mount.Index)
                where isCovered(mount.Index, key)
                select (key, pair.Value);
            all = all.DistinctBy(pair => pair.Key).OrderBy(pair => pair.Key, StringComparer.Ordinal);
            return [.. query.Reverse ? all.Reverse() : all];
        }

        private string Word(int min, int max, string letters = "\0abc\u00ff") =>
            _random.GetString(letters, _random.Next(min, max + 1));
    }
}
