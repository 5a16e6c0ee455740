using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using static Replication.IndexMemberType;

namespace Replication.Tests.Kv.Indexes;

public sealed class IndexEncodingTests
{
    private static readonly string[] Values =
    [
        "null", "true", "false", "[1]", "{}", "0", "-0.0", "0e9", "1", "1.0", "10e-1", "0.001", "100", "-12.50",
        "1e400", "9007199254740992", "9007199254740993", "1e99999999999",
        "\"042\"", "\"1.\"", "\"NaN\"", "\"\"", "\"Ab\"",
        "\"\\u0041\\n\\/\"", "\"\\u0000\\u0001\"", "\"É\\u00c9İK\"", "\"😀\\ud83d\\ude00\"", "\"\\ud83dx\\ude00\"",
        "\"2026-03-01\"", "\"2026-03-01T00:00\"", "\"2026-03-01T01:00:00+01\"", "\"2026-02-28T18:30:00.000-05:30\"",
        "\"2026-03-01T00:00:00.12345678Z\"", "\"0001-01-01T00:00:00+14:00\"", "\"2026-02-29\"", "\"2026-03-01 00:00\"",
        "\"2026-03-01T24:00:00Z\"", "\"2026-03-01T00:00:00.Z\"",
    ];

    private static readonly string[] Items =
    [
        """{"a":{"b":1}}""", """ {"A":{"\u0042":1}} """, """{"a":{"b":1,"b":2}}""", """{"a":{"b":1},"a":{}}""",
        """{"a":[{"b":1}]}""", """{"a.b":1}""", """{"x":{"a":{"b":1}}}""", """{"a":{"b":1}} x""", """{"a":{"b":1},}""",
        """{"a":{"b":01}}""", """{"a":{"b":1}/**/}""", """{"a":{"b":1}""", "\uFEFF{\"a\":{\"b\":1}}", "[]", "1", "",
        """{"a":{"b":1}}{}""", """{"x":"\q","a":{"b":1}}""",
    ];

    [Fact]
    public void The_format_is_unchanged()
    {
        IndexDefinition nested = new("p/", "n", [new("a.b", Number)]);
        IndexDefinition folded = new("p/", "n", [new("v", IndexMemberType.String) { IgnoreCase = true }], true);
        IndexDefinition[] indexes = [.. Enum.GetValues<IndexMemberType>().Select(On), folded];
        string deep = $$$"""{"x":{{{new string('[', 5000)}}}{{{new string(']', 5000)}}},"a":{"b":1}}""";
        StoreHead head = new()
        {
            Revision = 9,
            Epochs = [new(7, 0, default)],
            Indexes = [new(folded, Slot: 2, CreatedAt: 3) { ReadyAt = 4, Cursor = [.. "p/k"u8], Scanned = 5 }],
        };
        ArrayBufferWriter<byte> mixed = new();
        MixedPutResults.Write(
            mixed, head, [null, new(StoreError.UniqueViolation, "a"), new(StoreError.IndexValueTooLarge, "bc")]);
        GoldenFile.AssertEqual("Kv/Indexes", "index-encoding.golden.txt",
        [
            $"definition {folded.Id} {Convert.ToHexString(folded.Encoded)}",
            .. Values.Select(value =>
                $"{value} => {string.Join(' ', indexes.Select(index => Encode(index, $$"""{"v":{{value}}}""")))}"),
            .. Items.Select(item => $"item {item} => {Encode(nested, item)}"),
            $"step {Convert.ToHexString(IndexMachine.NextStep(head)!.Value.ToPayload())}",
            $"head {string.Join(' ', head.Indexes[0].ToNumbers())}",
            $"shipped {Convert.ToHexString(ShippedIndexes.Encode(head.Indexes, 9)!)}",
            $"mixed {Convert.ToHexString(mixed.WrittenSpan)}",
            $"deep => {Encode(nested, deep)}",
            $"not UTF-8 => {Convert.ToHexString(IndexEncoding.PositionOf(folded,
                "p/"u8, [.. "{\"v\":\""u8, 0xFF, .. "\"}"u8])!)}",
            .. ((int[])[1022, 1023]).Select(length =>
                $"{length} letters => {Encode(folded, $$"""{"v":"{{new string('a', length)}}"}""")[..2]}"),
        ]);
    }

    [Fact]
    public void Values_sort_in_their_natural_order()
    {
        Random random = new(1);
        string[] pieces = ["", "\0", "\u0001", "\u0002", "a", "B", "\"", "é", "\uFFFD", "😀"];
        AssertOrder(
            Number, () => new decimal(
                random.Next(3) * random.Next(), 0, random.Next(2), random.Next(2) == 0, (byte)random.Next(28)),
            decimal.Compare);
        AssertOrder(
            Number, () => (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-300, 300)), (a, b) => a.CompareTo(b));
        AssertOrder(
            Time, () => new DateTimeOffset(random.NextInt64(1L << 40, 1L << random.Next(41, 62)), TimeSpan.Zero)
                .ToOffset(TimeSpan.FromMinutes(random.Next(-840, 840))), DateTimeOffset.Compare);
        AssertOrder(
            IndexMemberType.String, () => string.Concat(random.GetItems(pieces, random.Next(4))),
            (a, b) => Encoding.UTF8.GetBytes(a).SequenceCompareTo(Encoding.UTF8.GetBytes(b)));
    }

    [Fact]
    public void Mutated_items_and_definitions_never_throw()
    {
        Random random = new(2);
        IndexDefinition index = new("p/", "n", [new("v", Time), new("V", Number), new("a.b", IndexMemberType.String)]);
        int withEntry = 0;
        for (int i = 0; i < 10_000; i++)
        {
            string[] values = random.GetItems(Values, 2);
            byte[] item = Encoding.UTF8.GetBytes($$$"""{"v":{{{values[0]}}},"a":{"b":{{{values[1]}}}}}""");
            item[random.Next(item.Length)] = "09-+.:eTZ\\u\""u8[random.Next(12)];
            byte[]? position = IndexEncoding.PositionOf(index, "p/"u8, item);
            Assert.Equal(Record.Exception(() => JsonElement.Parse(item)) is null, position is not null);
            withEntry += position is null ? 0 : 1;

            byte[] definition = [.. index.Encoded];
            definition[random.Next(definition.Length)] = (byte)random.Next(256);
            if (i % 10 == 0 && IndexDefinition.TryDecode(definition) is { } decoded)
            {
                Assert.Equal(decoded, IndexDefinition.TryDecode(decoded.Encoded));
            }
        }

        Assert.InRange(withEntry, 2000, 8000);
    }

    [Theory]
    [InlineData("", "n", "a", 1, "prefix")]
    [InlineData("p/", "by user", "a", 1, "'by user' is invalid")]
    [InlineData("p/", "n", "a..b", 1, "empty name")]
    [InlineData("p/", "n", "a", 0, "1 to 3 members")]
    [InlineData("p/", "n", "a", 4, "1 to 3 members")]
    [InlineData("p/", "n", "a", 2, "twice")]
    public void A_bad_definition_is_refused(string prefix, string name, string path, int members, string text) =>
        Assert.Contains(text, Assert.Throws<ArgumentException>(() =>
            new IndexDefinition(prefix, name, Enumerable.Repeat(new IndexMember(path, Time), members))).Message);

    [Theory]
    [InlineData("2026-03-01", "with the quotes")]
    [InlineData("\"2026-13-01\"", "not a Time")]
    [InlineData("null", "not a Time")]
    [InlineData("", "not a Time")]
    [InlineData("{", "not a Time")]
    public void A_bound_of_another_type_is_refused(string json, string text) => Assert.Contains(
        text, Assert.Throws<ArgumentException>(() => new IndexQuery(On(Time)) { From = json }.ToRange()).Message);

    [Fact]
    public void A_position_from_another_query_does_not_widen_the_range()
    {
        IndexQuery query = new(On(Number)) { Match = ["5"] };
        KeyRange range = query.ToRange();
        Assert.True((query with { After = new byte[] { 1 } }).ToRange().IsWithin(range));
        Assert.True((query with { After = new byte[] { 200 }, Reverse = true }).ToRange().IsWithin(range));
    }

    private static IndexDefinition On(IndexMemberType type) => new("p/", "n", [new("v", type)]);

    private static string Encode(IndexDefinition index, string item) =>
        IndexEncoding.PositionOf(index, "p/"u8, Encoding.UTF8.GetBytes(item)) is { } bytes
            ? Convert.ToHexString(bytes)
            : "none";

    private static void AssertOrder<T>(IndexMemberType type, Func<T> draw, Comparison<T> compare)
    {
        IndexDefinition index = On(type);
        for (int i = 0; i < 5000; i++)
        {
            (T left, T right) = (draw(), draw());
            (string first, string second) = (Of(left), Of(right));
            Assert.True(
                Math.Sign(compare(left, right)) == Math.Sign(string.CompareOrdinal(first, second))
                && (first == second || !second.StartsWith(first, StringComparison.Ordinal)),
                string.Create(CultureInfo.InvariantCulture, $"{left} is {first}, and {right} is {second}."));
        }

        string Of(T value) => Encode(index, JsonSerializer.Serialize(new { v = value }));
    }
}
