using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Replication.Geo;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using static Replication.Tests.Kv.Indexes.IndexClusterTests;
using static Replication.Tests.Kv.Indexes.IndexModel;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Indexes;

/// <summary>Version 2 of the definition: its format, and where it may be used.</summary>
public sealed class IndexRuleTests
{
    private static readonly (string, Int128)[] Names = [("Read", 1), ("write", 2), ("Write", 4), ("All", -1)];

    private static readonly string[] Values =
    [
        "null", "true", "[]", "0", "-0.0", "-2", "0.1", "0.10000000149", "16777217", "1e400", "1e-29", "1.2345678",
        "79228162514264337593543950335", "7.9228162514264337593543950336", "\"2\"", "\"NaN\"", "\"-Infinity\"",
        "\"READ\"", "\"WRITE\"", "\"Read , write\"", "\"Other\"", "\" 2\"", "\"\"", "\"É\\u212AẞȺ𐐀İı\\ud83d\"",
        "\"2026-03-01\"", "\"2026-03-01T01:00:00\"", "\"2026-03-01T01:00:00-01:00\"", "\"04:05:06\"", "\"4:05\"",
    ];

    private static readonly string[] Items =
    [
        "{}", """{"a":null}""", """{"a":{}}""", """{"a":{"é":null}}""", """{"a":{"é":9}}""", """{"A":{"é":9}}""",
        """{"a":{"É":9}}""", """{"a":{"OLD":9}}""", """{"a":{"é":8,"é":9}}""", """{"a":{"é":8,"old":9}}""",
        """{"a":{"é":9},"a":{}}""", """{"a":9}""", """{"a":{"é":{}}}""", "[]", "{", "",
    ];

    private static readonly IndexDefinition Nested = new(
        "p/", "n", [new("a.é", IndexMemberType.Number)], isUnique: true,
        new ReadingRules(
            [new([new(false, "", "1", "null"), new(true, "old", "2", "")], ValueForm.EnumNames, true, Names)], []));

    private static readonly IndexDefinition Upgraded = new(
        "u/", "team", ByTeam.Members, isUnique: false, ReadingRules.Untyped(ByTeam.Members) with { Upgrades = ["x"] });

    [Fact]
    public void The_format_is_unchanged()
    {
        (IndexMemberType Type, ValueForm Form)[] forms =
        [
            .. Enum.GetValues<IndexMemberType>().Select(type => (type, ValueForm.Exact)),
            .. Enum.GetValues<ValueForm>()[1..^2].Select(form => (IndexMemberType.Number, form)),
            (IndexMemberType.Time, ValueForm.Instant), (IndexMemberType.String, ValueForm.TimeOfDay),
        ];
        StoreHead head = new()
        {
            Epochs = [new(7, 0, default)],
            IsUpgraded = true,
            ChunkBytes = 4096,
            Indexes = [new(Upgraded, Slot: 2, CreatedAt: 3) { Unreadable = 4, Outdated = 5 }],
        };
        ArrayBufferWriter<byte> mixed = new();
        MixedPutResults.Write(mixed, head, [new(StoreError.IndexValueTooLarge, "a") { IsUnreadable = true }]);
        GoldenFile.AssertEqual("Kv/Indexes", "index-rules.golden.txt",
        [
            $"definition {Nested.Id} {Convert.ToHexString(Nested.Encoded)}",
            $"forms {string.Join(' ', forms.Select(each => $"{each.Type}:{each.Form}={(int)each.Form}"))}",
            .. Values.Select(value => $"{value} => " + string.Join(
                ' ', forms.Select(each => Encode(On(each.Type, each.Form), $$"""{"v":{{value}}}""")))),
            .. Items.Select(item => $"item {item} => {Encode(Nested, item)}"),
            $"outdated => {Encode(Upgraded, "{}")} {Encode(Upgraded, Text(UpgradeMark.Add("{}"u8, ["x"], "")))}",
            $"head {Convert.ToHexString(head.Encode())}",
            $"mixed {Convert.ToHexString(mixed.WrittenSpan)}",
        ]);
    }

    // The hash is that of the lines "CODE FOLDED\n" for the mappings C and S in CaseFolding.txt of Unicode 17.0.0.
    [Fact]
    public void The_folding_table_is_pinned() => Assert.Equal(
        "5965f4cbd2ae07a6ccd4c91c2193af4a818ef0bd7d3c023bdb6424cd4f257214",
        Convert.ToHexStringLower(SHA256.HashData(Utf8(string.Concat(
            Folded().Select(code => $"{code:X4} {CaseFolding.Fold(code):X4}\n"))))));

    [Fact]
    public void Names_match_as_for_the_serializer() => Assert.DoesNotContain(Folded(), code =>
        char.ConvertFromUtf32(code) is var name && char.ConvertFromUtf32(CaseFolding.Fold(code)) is var folded
        && Rune.IsLetter(new(code)) && Rune.IsLetter(new(CaseFolding.Fold(code))) && code < 0xA700
        && CaseFolding.NamesEqual(Utf8(name), Utf8(folded))
            != name.Equals(folded, StringComparison.OrdinalIgnoreCase));

    [Fact]
    public void Floating_point_numbers_sort_as_their_type_reads_them()
    {
        Random random = new(1);
        IndexDefinition index = On(IndexMemberType.Number, ValueForm.Single);
        for (int i = 0; i < 5000; i++)
        {
            double left = (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-47, 38));
            double right = left * (1 + ((random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-9, 2))));
            (string first, string second) = (JsonSerializer.Serialize(left), JsonSerializer.Serialize(right));
            Assert.Equal(
                JsonSerializer.Deserialize<float>(first).CompareTo(JsonSerializer.Deserialize<float>(second)),
                Math.Sign(string.CompareOrdinal(
                    Encode(index, $$"""{"v":{{first}}}"""), Encode(index, $$"""{"v":{{second}}}"""))));
        }
    }

    [Fact]
    public void Mutated_items_and_definitions_never_throw()
    {
        Random random = new(2);
        int decodable = 0;
        for (int i = 0; i < 5000; i++)
        {
            byte[] item = Utf8($$$"""{"a":{"é":{{{random.GetItems(Values, 1)[0]}}}}}""");
            item[random.Next(item.Length)] = (byte)(i % 2 == 0 ? random.Next(256) : "09-+.:e, \\u\""[random.Next(12)]);
            byte[] definition = [.. Nested.Encoded];
            definition[random.Next(definition.Length)] = (byte)random.Next(i % 2 == 0 ? 256 : 13);
            IndexDefinition? decoded = IndexDefinition.TryDecode(definition);
            decodable += decoded is null ? 0 : 1;

            IndexDefinition index = decoded is { Version: 2 } ? decoded : Nested;
            Assert.Equal(index, IndexDefinition.TryDecode(index.Encoded));
            Assert.NotNull(IndexEncoding.PositionOf(index, index.PrefixBytes, item));
        }

        Assert.InRange(decodable, 500, 4500);
    }

    [Fact]
    public async Task It_needs_the_gate_here_and_in_each_linked_cluster()
    {
        await using Sites sites = new();
        bool holds = true;
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.HoldUpgrade = holds);
        await FailsAsync(StoreError.UpgradePending, west.Store.CreateIndexAsync(Email2).AsTask());

        await east.Store.CreateIndexAsync(Email2);
        Assert.Contains("0.6", (await Assert.ThrowsAsync<LinkException>(() => west.FollowAsync(east))).Message);
        await east.Store.DropIndexAsync(Email2);
        await west.FollowAsync(east);
        await east.Store.CreateIndexAsync(Email);
        Assert.Contains(
            "0.6", await FailsAsync(StoreError.UpgradePending, east.Store.CreateIndexAsync(Email2).AsTask()));

        holds = false;
        await west.RestartAsync();
        await RetryAsync(
            () => east.Store.CreateIndexAsync(Email2).AsTask(),
            error => error is KeyValueStoreException { Error: StoreError.UpgradePending });
        await LoadAsync(east.Store, 20);
        await west.CatchUpAsync(east);
        await AssertMatchesScanAsync(west.Store, [Email, Email2], ReadConsistency.ConsistentPrefix);
    }

    [Fact]
    public async Task A_store_with_32_indexes_of_version_1_can_replace_them_all()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        IndexDefinition[] old =
            [.. Enumerable.Range(0, 32).Select(i => new IndexDefinition("u/", $"{i}", Email.Members))];

        foreach (IndexDefinition index in old.Concat(old.Select(each => each.ToVersion2())))
        {
            await store.CreateIndexAsync(index);
        }

        await FailsAsync(StoreError.TooManyIndexes, store.CreateIndexAsync(Email2).AsTask());
        Assert.Equal(64, ShippedIndexes.Decode(ShippedIndexes.Encode(store.Replica.Head!.Indexes, 100))!.Length);
    }

    [Fact]
    public async Task An_item_without_an_upgrade_interrupts_lookups_until_it_has_it()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        IndexDefinition unique = new("u/1", "team", Upgraded.Members, isUnique: true, Upgraded.Rules);
        await store.CreateIndexAsync(Upgraded);
        await store.CreateIndexAsync(unique);

        await store.PutStringAsync("u/2", "{}");
        Assert.Contains(
            "lacks an upgrade", await FailsAsync(StoreError.IndexValueTooLarge, store.PutStringAsync("u/1", "{}")));

        Assert.Equal(1, (await store.ListIndexesAsync()).Find(Upgraded)!.OutdatedItems);
        await FailsAsync(StoreError.IndexNotReady, store.ReadIndexAsync(new(Upgraded)).AsTask());
        Assert.Single((await store.ReadIndexAsync(new(Upgraded) { ProblemsOnly = true })).Items);
        await store.PutStringAsync("u/2", Text(UpgradeMark.Add("{}"u8, ["x"], "")));
        Assert.Single((await store.ReadIndexAsync(new(Upgraded))).Items);
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static IEnumerable<int> Folded() =>
        Enumerable.Range(0, 0x110000).Where(code => CaseFolding.Fold(code) != code);

    private static IndexDefinition On(IndexMemberType type, ValueForm form) => new(
        "p/", "n", [new("v", type) { IgnoreCase = type == IndexMemberType.String }], isUnique: false,
        new ReadingRules([new([new(true, "", "", "null")], form, form != ValueForm.Double, Names)], []));

    private static string Encode(IndexDefinition index, string item) =>
        IndexEncoding.PositionOf(index, index.PrefixBytes, Utf8(item)) is { } bytes
            ? Convert.ToHexString(bytes)
            : "none";
}
