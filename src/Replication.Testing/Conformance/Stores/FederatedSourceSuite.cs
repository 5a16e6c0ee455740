using System.Text;
using Replication.Federation;

namespace Replication.Testing.Conformance;

/// <summary>Checks the contract of <see cref="IFederatedSource"/> against the capabilities that a source declares.
/// </summary>
public sealed class FederatedSourceSuite : ConformanceSuite
{
    // The last two sort differently in UTF-8 and UTF-16.
    private static readonly string[] TextKeys =
    [
        "a", "A", "B", "a ", "ab", "a/b", "a%", "a_", "a*", "a?", "a[b]", "a\\", "it's", "\"q\"", "-", "(a", "1x", "9x",
        "\u00e9", "e\u0301", "日本", "\uff5e", "\U0001f600",
    ];

    private readonly Row[] _rows;

    /// <summary>Creates the suite.</summary>
    /// <param name="create">Returns a new, empty source for each case. The caller keeps ownership.</param>
    /// <param name="keys">At least four keys, for a source that cannot hold arbitrary text. By default they include
    /// quotes, wildcards, both cases and non-ASCII text.</param>
    public FederatedSourceSuite(Func<Task<SourceUnderTest>> create, IEnumerable<string>? keys = null)
    {
        ArgumentNullException.ThrowIfNull(create);
        Row[] unsorted =
            [.. (keys ?? TextKeys).Distinct().Select((key, i) => new Row(key, i == 1 ? "" : $"välue {i}"))];
        if (unsorted.Length < 4 || unsorted.Any(row => string.IsNullOrEmpty(row.Key)))
        {
            throw new ArgumentException("Give at least four different keys, none of them empty.", nameof(keys));
        }

        _rows = [.. unsorted.OrderBy(row => Convert.ToHexString(row.Bytes), StringComparer.Ordinal)];
        Case("A get matches exactly its key", test => GetsAsync(test.Source));
        Case("Pages list every key once, in byte order", test => PagesAsync(test.Source));
        Case("Range bounds are arbitrary bytes", test => BoundsAsync(test.Source));
        Case("Declared levels are served, and no level is lowered", test => LevelsAsync(test.Source));
        Case("Reads see updates and deletes, at once if linearizable", FreshnessAsync);
        Case("Concurrent results stay intact", test => ConcurrencyAsync(test.Source));
        Case("Cancelled reads throw", test => CancellationAsync(test.Source));
        Case("A failure does not look like missing keys", FailureAsync);

        void Case(string name, Func<SourceUnderTest, Task> run) => Add(name, async () =>
        {
            SourceUnderTest test = await create();
            foreach (Row row in unsorted)
            {
                await test.WriteAsync(row.Key, row.Value);
            }

            await test.CatchUpAsync();
            await run(test);
        });
    }

    /// <summary>Gets the keys, their neighbors, and bytes that are no valid text, number or UUID.</summary>
    private IEnumerable<byte[]> Probes => _rows
        .SelectMany(row => (byte[][])
        [
            row.Bytes, row.Bytes[..^1], [.. row.Bytes, 0], [.. row.Bytes, 0xff], [(byte)'0', .. row.Bytes],
            Encoding.UTF8.GetBytes(row.Key.ToUpperInvariant()),
        ])
        .Concat([[0], [0x80], [0xff], [(byte)'%'], [(byte)'_'], [(byte)'*']])
        .Where(key => key.Length > 0).DistinctBy(Convert.ToHexString);

    private static ReadConsistency At(ReadLevel level) => level switch
    {
        ReadLevel.Linearizable => ReadConsistency.Linearizable,
        ReadLevel.LeaseLinearizable => ReadConsistency.LeaseLinearizable,
        ReadLevel.BoundedStaleness => ReadConsistency.BoundedStaleness(TimeSpan.FromMinutes(1)),
        ReadLevel.Snapshot => ReadConsistency.SnapshotNewest(TimeSpan.FromMinutes(1)),
        ReadLevel.Session => ReadConsistency.Session(),
        ReadLevel.ConsistentPrefix => ReadConsistency.ConsistentPrefix,
        _ => ReadConsistency.Eventual,
    };

    private static ReadConsistency Strongest(IFederatedSource source) => At(source.Capabilities.Levels[0]);

    /// <summary>Returns a query of all keys for each declared direction.</summary>
    private static RangeQuery[] Scans(IFederatedSource source) => source.Capabilities.Scans switch
    {
        ScanSupport.None => [],
        ScanSupport.Forward => [new(KeyRange.All)],
        _ => [new(KeyRange.All), new(KeyRange.All) { Reverse = true }],
    };

    private static string Show(ReadOnlyMemory<byte> key) =>
        $"'{Encoding.UTF8.GetString(key.Span)}' (0x{Convert.ToHexString(key.Span)})";

    private static async Task ExpectValueAsync(IFederatedSource source, byte[] key, string? value) => Expect.Equal(
        value ?? "(absent)", (await source.GetAsync(key, Strongest(source))).ValueAsString() ?? "(absent)",
        $"the value of {Show(key)}");

    private static async Task ExpectScanAsync(IFederatedSource source, RangeQuery query, Row[] rows)
    {
        Row[] expected = [.. rows.Where(row => query.Range.Contains(row.Bytes))];
        List<KeyValueItem> items = [];
        for (RangeQuery? next = query; next is not null && items.Count <= rows.Length;)
        {
            KeyValuePage page = await source.ReadRangeAsync(next, Strongest(source));
            Expect.InRange(page.Items.Count, page.HasMore ? 1 : 0, query.Limit);
            items.AddRange(page.Items);
            next = page.HasMore ? next.ContinueAfter(page.Items[^1].Key) : null;
        }

        Expect.Sequence(
            (query.Reverse ? Enumerable.Reverse(expected) : expected).Select(row => (row.Key, row.Value)),
            items.Select(item => (item.KeyAsString(), item.ValueAsString())),
            $"the scan from {Show(query.Range.From)} to {Show(query.Range.To)} in pages of {query.Limit}");
    }

    private static async Task MayThrowAsync(Func<Task> check)
    {
        try
        {
            await check();
        }
        catch (Exception e) when (e is not ConformanceException)
        {
            // Refusing is correct. Only a wrong result is not.
        }
    }

    private async Task GetsAsync(IFederatedSource source)
    {
        foreach (byte[] key in Probes)
        {
            await ExpectValueAsync(source, key, Array.Find(_rows, row => row.Bytes.SequenceEqual(key))?.Value);
        }
    }

    private async Task PagesAsync(IFederatedSource source)
    {
        foreach (RangeQuery all in Scans(source))
        {
            foreach (int limit in (int[])[1, 2, _rows.Length - 1, _rows.Length, int.MaxValue])
            {
                await ExpectScanAsync(source, all with { Limit = limit }, _rows);
            }
        }
    }

    private async Task BoundsAsync(IFederatedSource source)
    {
        foreach (RangeQuery all in Scans(source))
        {
            foreach (byte[] bound in Probes)
            {
                await ExpectScanAsync(source, all with { Range = new(bound, default) }, _rows);
                await ExpectScanAsync(source, all with { Range = new(default, bound) }, _rows);
                await ExpectScanAsync(source, all with { Range = KeyRange.Prefix(bound) }, _rows);
            }
        }
    }

    private async Task LevelsAsync(IFederatedSource source)
    {
        SourceCapabilities declared = source.Capabilities;
        foreach (ReadLevel level in declared.Levels)
        {
            Check((await source.GetAsync(_rows[0].Bytes, At(level))).Level);
            Check((await source.GetAsync((byte[])[0xff], At(level))).Level);
            foreach (RangeQuery all in Scans(source))
            {
                Check((await source.ReadRangeAsync(all, At(level))).Level);
            }

            // An unset level reads as Linearizable, which the second check catches.
            void Check(ReadLevel served)
            {
                Expect.That(new SourceCapabilities(default, served).LevelFor(level) is not null,
                    $"the result's level {served} meets the requested {level}");
                Expect.That(declared.LevelFor(served) is not null, $"the result's level {served} is declared");
            }
        }
    }

    private async Task FreshnessAsync(SourceUnderTest test)
    {
        Row first = _rows[0];
        await ExpectValueAsync(test.Source, first.Bytes, first.Value);
        foreach (string? value in (string?[])["changed", null, "created", "", null])
        {
            await test.WriteAsync(first.Key, value);
            if (test.Source.Capabilities.LevelFor(ReadLevel.LeaseLinearizable) is null)
            {
                await test.CatchUpAsync();
            }

            await ExpectValueAsync(test.Source, first.Bytes, value);
            Row[] rows = value is null ? _rows[1..] : [first with { Value = value }, .. _rows[1..]];
            await Task.WhenAll(Scans(test.Source).Select(all => ExpectScanAsync(test.Source, all, rows)));
        }
    }

    private async Task ConcurrencyAsync(IFederatedSource source)
    {
        Row[] rows = [.. _rows.Take(8)];
        Task scans = Task.WhenAll(Scans(source).Select(all => Task.Run(() => ExpectScanAsync(source, all, _rows))));
        KeyValueReadResult[] results = await Task.WhenAll(
            rows.Select(row => Task.Run(() => source.GetAsync(row.Bytes, Strongest(source)).AsTask())));
        await scans;
        Expect.Sequence(rows.Select(row => row.Value), results.Select(result => result.ValueAsString()), "the values");
    }

    private async Task CancellationAsync(IFederatedSource source)
    {
        CancellationToken cancelled = new(canceled: true);
        await Expect.ThrowsAsync<OperationCanceledException>(
            () => source.GetAsync(_rows[0].Bytes, Strongest(source), cancelled).AsTask(), "A cancelled get");
        foreach (RangeQuery all in Scans(source))
        {
            await Expect.ThrowsAsync<OperationCanceledException>(
                () => source.ReadRangeAsync(all, Strongest(source), cancelled).AsTask(), "A cancelled scan");
        }

        await ExpectValueAsync(source, _rows[0].Bytes, _rows[0].Value);
    }

    private async Task FailureAsync(SourceUnderTest test)
    {
        await ExpectValueAsync(test.Source, _rows[0].Bytes, _rows[0].Value);
        await test.FailAsync();
        await MayThrowAsync(() => ExpectValueAsync(test.Source, _rows[^1].Bytes, _rows[^1].Value));
        foreach (RangeQuery all in Scans(test.Source))
        {
            await MayThrowAsync(() => ExpectScanAsync(test.Source, all, _rows));
        }
    }

    private sealed record Row(string Key, string Value)
    {
        public byte[] Bytes { get; } = Encoding.UTF8.GetBytes(Key);
    }
}
