using System.Text.Json;
using Replication.Indexing;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Indexes;

/// <summary>What indexes must give, worked out from a full scan without the product's encoding.</summary>
internal static class IndexModel
{
    private static readonly object Unknown = new();

    public static IndexDefinition Email { get; } =
        new("u/", "email", [new("email", IndexMemberType.String) { IgnoreCase = true }], isUnique: true);

    public static IndexDefinition ByTeam { get; } =
        new("u/", "by-team", [new("team", IndexMemberType.String), new("rank.n", IndexMemberType.Number)]);

    public static IndexDefinition Seat { get; } = new("u/7", "seat", ByTeam.Members, isUnique: true);

    public static IndexDefinition Email2 { get; } = Email.ToVersion2();

    /// <summary>Gets an index of version 2 in which a missing team is "t1", and a missing rank is 0.</summary>
    public static IndexDefinition ByTeam2 { get; } = new(
        "u/", "by-team", ByTeam.Members, isUnique: false,
        new ReadingRules(
            [
                new([new(true, "", "\"t1\"", "null")], ValueForm.Exact, ReadsQuoted: false, []),
                new([new(true, "", "0", "null"), new(true, "", "", "")], ValueForm.Double, ReadsQuoted: false, []),
            ],
            Upgrades: []));

    public static IndexDefinition[] All { get; } = [Email, ByTeam, Seat, Email2, ByTeam2];

    /// <summary>Draws one of few keys, on both sides of <see cref="Fillers"/>.</summary>
    public static string Key(Random random) =>
        $"{(random.Next(12) == 0 ? "v" : "u")}/{"0377"[random.Next(4)]}{random.Next(5)}";

    /// <summary>Lists enough keys that a build takes two steps.</summary>
    public static IEnumerable<string> Fillers() => Enumerable.Range(0, 2100).Select(number => $"u/5/{number}");

    public static string Value(Random random, int emails = 40) => random.Next(30) switch
    {
        0 => "not JSON",
        1 => """{"email":"open@x" """,
        2 => """{"email":7,"team":null}""",
        3 => $$"""{"team":"{{new string('t', random.Next(1000, 1030))}}","pad":"{{new string('p', 5000)}}"}""",
        4 => """{"email":null,"rank":{"n":1}}""",
        5 when random.Next(3) == 0 => """{"team":"t0","rank":{}}""",
        _ => $$$"""
            {"email":"{{{"aAéÉ"[random.Next(4)]}}}{{{random.Next(emails)}}}@x","team":"t{{{random.Next(3)}}}",
             "rank":{"n":{{{random.Next(-3, 4)}}}{{{(random.Next(3) == 0 ? ".0" : "")}}}}}
            """,
    };

    /// <summary>Draws a query, and the test that an item's values must pass.</summary>
    public static (IndexQuery Query, Func<object?[], bool> Matches) Query(Random random, IndexDefinition index)
    {
        IndexQuery query = new(index) { Limit = random.Next(1, 6), Reverse = random.Next(2) == 0 };
        (string team, int low, int high) = ($"t{random.Next(3)}", random.Next(-3, 2), random.Next(-2, 4));
        (bool excludes, bool includes) = (random.Next(2) == 0, random.Next(2) == 0);
        return (index.Members.Count, random.Next(5)) switch
        {
            (_, 0) => (query, _ => true),
            (_, 1) => (query with { Match = ["null"] }, values => values[0] is null),
            (1, _) => (query with { Match = [$"\"A{low + 3}@X\""] }, values => $"a{low + 3}@x".Equals(values[0])),
            (_, 2) => (query with { To = $"\"{team}\"" },
                values => values[0] is string own && string.CompareOrdinal(own, team) < 0),
            (_, 3) => (query with { Match = [$"\"{team}\""] }, values => team.Equals(values[0])),
            _ => (query with
            {
                Match = [$"\"{team}\""],
                From = $"{low}",
                ExcludesFrom = excludes,
                To = $"{high}e0",
                IncludesTo = includes,
            },
                values => team.Equals(values[0]) && values[1] is decimal n && (excludes ? n > low : n >= low)
                    && (includes ? n <= high : n < high)),
        };
    }

    /// <summary>Lists the items that have entries, in the order of the index.</summary>
    public static List<(string Key, object?[] Values)> Entries(IndexDefinition index, IDictionary<string, string> items)
    {
        List<(string Key, object?[] Values)> entries =
        [
            .. items.Where(item => item.Key.StartsWith(index.Prefix, StringComparison.Ordinal))
                .Select(item => (item.Key, Values: ValuesOf(index, item.Value)!))
                .Where(entry => entry.Values is not null),
        ];
        entries.Sort((left, right) => left.Values.Zip(right.Values, Compare)
            .Append(string.CompareOrdinal(left.Key, right.Key)).FirstOrDefault(order => order != 0));
        return entries;
    }

    public static string[] Oversized(IndexDefinition index, IDictionary<string, string> items) =>
    [
        .. Entries(index, items).Where(entry => IsOversized(entry.Values)).Select(entry => entry.Key)
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Lists the items for which an index of version 2 knows no values.</summary>
    public static string[] Unreadable(IndexDefinition index, IDictionary<string, string> items) =>
    [
        .. items.Where(item => index.Version == 2 && item.Key.StartsWith(index.Prefix, StringComparison.Ordinal)
                && item.Value != "" && ValuesOf(index, item.Value) is null)
            .Select(item => item.Key).Order(StringComparer.Ordinal),
    ];

    public static string[] Unindexed(IndexDefinition index, IDictionary<string, string> items) =>
        [.. Unreadable(index, items), .. Oversized(index, items)];

    /// <summary>Groups the keys by the values that a unique index allows once.</summary>
    public static ILookup<string, string> Claims(IndexDefinition index, IDictionary<string, string> items) =>
        Entries(index, items)
            .Where(entry => index.IsUnique && !entry.Values.Contains(null) && !IsOversized(entry.Values))
            .ToLookup(entry => string.Join(' ', entry.Values), entry => entry.Key);

    public static string[] Problems(IndexDefinition index, IDictionary<string, string> items) =>
        [.. Claims(index, items).Where(keys => keys.Count() > 1).SelectMany(keys => keys), .. Unindexed(index, items)];

    public static string[] Expected(
        IndexQuery query, Func<object?[], bool> matches, IDictionary<string, string> items,
        List<(string Key, object?[] Values)>? entries = null)
    {
        IEnumerable<string> found = (entries ?? Entries(query.Index, items)).Where(entry => matches(entry.Values))
            .Select(entry => $"{entry.Key}={items[entry.Key]}");
        return [.. query.Reverse ? found.Reverse() : found];
    }

    /// <summary>Follows the pages of a query.</summary>
    public static async Task<List<KeyValueItem>> ReadAllAsync(
        IndexQuery query, Func<IndexQuery, Task<KeyValuePage>> read)
    {
        List<KeyValueItem> items = [];
        for (KeyValuePage? page = null; page?.HasMore != false && items.Count < 50_000; items.AddRange(page.Items))
        {
            page = await read(page is null ? query : query.ContinueAfter(page.Items[^1]));
        }

        return items;
    }

    public static string Show(KeyValueItem item) => $"{Text(item.Key)}={Text(item.Value)}";

    /// <summary>Waits until a store has built the indexes, and compares lookups with a scan at the same level.
    /// </summary>
    public static async Task AssertMatchesScanAsync(
        IKeyValueStore store, IndexDefinition[] indexes, ReadConsistency level = default)
    {
        await UntilAsync("the build", async () => (await store.ListIndexesAsync(level)).Indexes
            .All(index => index is { State: IndexState.Invalid } or { State: IndexState.Ready, IsEnforced: true }));
        Assert.Equal(indexes, (await store.ListIndexesAsync(level)).Indexes.Select(index => index.Definition));
        Dictionary<string, string> items =
            await store.EnumerateAsync("", level).ToDictionaryAsync(item => Text(item.Key), item => Text(item.Value));
        Random random = new(items.Count);
        foreach ((int at, var each) in indexes
            .SelectMany(index => Enumerable.Repeat((index, all: Entries(index, items)), 5).Index()))
        {
            (IndexQuery query, Func<object?[], bool> matches) =
                at == 0 ? (new(each.index), _ => true) : Query(random, each.index);
            query = query with { Limit = query.Limit * (1 + (items.Count / 50)) };
            List<KeyValueItem> found = await ReadAllAsync(query, page => store.ReadIndexAsync(page, level).AsTask());
            Assert.Equal(Expected(query, matches, items, each.all), found.ConvertAll(Show));
        }
    }

    // A string takes two more bytes, and null one. The only number beside a long string is a double, which takes nine.
    private static bool IsOversized(object?[] values) =>
        values.Sum(value => value is string text ? text.Length + 2 : value is null ? 1 : 9) > 1024;

    private static int Compare(object? left, object? right) => left is string first && right is string second
        ? string.CompareOrdinal(first, second)
        : Comparer<object>.Default.Compare(left, right);

    private static object?[]? ValuesOf(IndexDefinition index, string json)
    {
        try
        {
            return json.StartsWith('{') && json.EndsWith('}') && JsonElement.Parse(json) is var root
                && index.Members.Select(member => ValueOf(index, member, root)).ToArray() is var values
                && !values.Contains(Unknown)
                ? values
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static object? ValueOf(IndexDefinition index, IndexMember member, JsonElement element)
    {
        foreach (string name in member.Path.Split('.'))
        {
            if (!element.TryGetProperty(name, out element))
            {
                return !index.Equals(ByTeam2) ? null : name switch { "team" => "t1", "rank" => 0m, _ => Unknown };
            }
        }

        return (member.Type, element.ValueKind) switch
        {
            (IndexMemberType.String, JsonValueKind.String) => !member.IgnoreCase ? element.GetString()
                : index.Version == 1 ? element.GetString()!.Replace('A', 'a')
                : element.GetString()!.Replace('A', 'a').Replace('É', 'é'),
            (IndexMemberType.Number, JsonValueKind.Number) => decimal.Truncate(element.GetDecimal()),
            (_, JsonValueKind.Null) => null,
            _ => index.Version == 1 ? null : Unknown,
        };
    }
}
