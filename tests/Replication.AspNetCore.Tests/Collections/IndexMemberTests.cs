using System.Globalization;
using System.Linq.Expressions;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.AspNetCore.Tests.Collections;

/// <summary>Which properties an index takes, and that a lookup finds what the serializer wrote for them.</summary>
[Collection(nameof(SharedCluster))]
public sealed partial class IndexMemberTests(SharedCluster.Nodes cluster)
{
    private static readonly DateTimeOffset Noon = new(2026, 3, 1, 12, 0, 0, TimeSpan.Zero);

    internal enum Size
    {
        Small = 2,
        Large = 10,
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_kind_of_member_is_found_by_its_value_and_in_its_order(bool generated)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        string prefix = $"members-{generated}/";
        JsonCollection<Thing> things = generated
            ? new(store, prefix, ThingJson.Default.Thing)
            : new(store, prefix, new JsonCollectionOptions
            {
                SerializerOptions = new(ThingJson.Default.Options)
                { TypeInfoResolver = null }
            });

        // The JSON text of the low values sorts after that of the high ones, where the type allows it.
        Thing low = new()
        {
            FullName = "Zoe",
            Count = 9,
            Price = 9.5m,
            Quoted = 9,
            At = Noon.ToOffset(TimeSpan.FromHours(5)),
            Utc = Noon.UtcDateTime,
            Day = new(2026, 3, 1),
            Size = Size.Small,
            Named = Size.Small,
            Seconds = Noon,
            Key = new("0a000000-0000-0000-0000-000000000000"),
            Owner = new("a"),
            Home = new("Bern"),
            Spot = new(9),
            Cents = 0.09m,
            Percent = 9,
        };
        Thing high = new()
        {
            FullName = "ann",
            Count = 10,
            Price = 10m,
            Quoted = 10,
            At = Noon.AddHours(1),
            IsOpen = true,
            Utc = Noon.UtcDateTime.AddTicks(1),
            Day = new(2026, 3, 2),
            Size = Size.Large,
            Named = Size.Large,
            Seconds = Noon.AddSeconds(1),
            Key = new("f0000000-0000-0000-0000-000000000000"),
            Owner = new("b"),
            Home = new("Oslo"),
            Spot = new(10),
            Cents = 0.1m,
            Percent = 10,
        };
        await things.AddAsync("low", low);
        await things.AddAsync("high", high);

        (Expression<Func<Thing, object?>> Member, string Expected)[] cases =
        [
            (t => t.FullName, "full_name String"), (t => t.Count, "n Number"), (t => t.Price, "price Number"),
            (t => t.Quoted, "quoted Number"), (t => t.IsOpen, "is_open Boolean"), (t => t.At, "at Time"),
            (t => t.Utc, "utc Time"), (t => t.Day, "day Time"), (t => t.Size, "size Number"),
            (t => t.Named, "named Number"), (t => t.Key, "key String"), (t => t.Seconds, "seconds Number"),
            (t => t.Owner, "owner String"), (t => t.Home!.City, "home.city String"),
            (t => t.Spot!.Value.X, "spot.x Number"),
            (t => t.Cents, "cents Number"), (t => t.Percent, "percent Number"),
        ];
        foreach ((Expression<Func<Thing, object?>> member, string expected) in cases)
        {
            JsonCollection<Thing> indexed = things.WithIndex("one", member);
            await indexed.CreateIndexesAsync();
            JsonIndex<Thing> index = indexed.Index("one");
            string all = IdsOf(await index.GetPageAsync([]));
            string found = IdsOf(await index.GetPageAsync([member.Compile()(high)]));
            await store.DropIndexAsync(index.Definition);

            IndexMember mapped = Assert.Single(index.Definition.Members);
            Assert.Equal($"{expected}: low high, high", $"{mapped.Path} {mapped.Type}: {all}, {found}");
        }
    }

    [Fact]
    public async Task A_lookup_takes_related_types_and_refuses_others()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<Thing> things = new JsonCollection<Thing>(store, "values/")
            .WithIndex("mixed", t => t.Price, t => t.Utc, t => t.Key).WithIndex("named", t => t.Named)
            .WithIndex("scaled", t => t.Percent);
        await things.CreateIndexesAsync();
        Guid key = new("abcdef00-0000-0000-0000-000000000000");
        await store.PutAsync(
            "values/a", """{"PRICE":10.0,"utc":"2026-03-01T12:00:00","key":"ABCDEF00-0000-0000-0000-000000000000"}""");
        JsonIndex<Thing> mixed = things.Index("mixed");

        Assert.Equal("a", IdsOf(await mixed.GetPageAsync([10, Noon.ToOffset(TimeSpan.FromHours(2)), key])));
        Assert.Equal("a", IdsOf(await things.Index("named").GetPageAsync([null])));
        await RefusedAsync("has the type Decimal, but the lookup has a String", () => mixed.GetPageAsync(["10"]));
        await RefusedAsync("has the type Decimal", () => things.Index("scaled").GetPageAsync([10]));
        await RefusedAsync("is not a Number", () => mixed.GetPageAsync([double.NaN]));
        await RefusedAsync("3 value(s) and a range", () => mixed.GetPageAsync([1, Noon, key], new() { To = 1 }));

        static async Task RefusedAsync(string reason, Func<Task> lookup) =>
            Assert.Contains(reason, (await Assert.ThrowsAsync<ArgumentException>(lookup)).Message);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_that_an_index_would_get_wrong_is_refused_with_the_reason(bool generated)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<Odd> odd = generated
            ? new(store, "odd/", ThingJson.Default.Odd)
            : new(store, "odd/", new JsonCollectionOptions { SerializerOptions = new() });

        Refused(odd, o => o.Ignored, "is not stored");
        Refused(odd, o => o.Hidden, "is not stored");
        Refused(odd, o => o.Tags, "not a string, number");
        Refused(odd, o => o.Bytes, "not a string, number");
        Refused(odd, o => o.Anything, "not a string, number");
        Refused(odd, o => o.Home, "not a string, number");
        Refused(odd, o => o.Tags.Length, "runs no code");
        Refused(odd, o => o.Text.Length, "not stored as a JSON object");
        Refused(odd, o => o.Text.ToUpperInvariant(), "runs no code");
        Refused(odd, o => o, "runs no code");
        Refused(odd, o => o.Span, "order is not that of the values");
        Refused(odd, o => o.German, "order is not that of the values");
        Refused(odd, o => o.Dotted, "dots separate");
        Refused(odd, o => o.Lower, "ignores the case of names");
        Refused(odd, o => o.Owner!.Text, "not stored as a JSON object");
        Assert.Equal("Text", odd.WithIndex("one", o => o.Text).Index("one").Definition.Members[0].Path, true);
    }

    [Fact]
    public async Task Options_and_declarations_that_cannot_work_are_refused()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<Thing> sparse = With(new() { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault });
        JsonCollection<Thing> indexed = sparse.WithIndex("one", t => t.Count, t => t.FullName);

        Refused(sparse, t => t.Double, "is computed");
        Refused(With(new() { IgnoreReadOnlyProperties = true }), t => t.Double, "is not stored");
        Refused(With(new() { ReferenceHandler = ReferenceHandler.Preserve }), t => t.Home!.City, "reference");
        Refused(new JsonCollection<Animal>(store, "animals/"), a => a.Name, "Dog writes Name differently");
        Refused(indexed, t => t.FullName, "twice");
        Assert.Throws<ArgumentException>("ignoreCase", () => sparse.WithIndex("a", t => t.Count, ignoreCase: true));
        Assert.Contains("It has 'one'", Assert.Throws<ArgumentException>(() => indexed.Index("two")).Message);

        JsonCollection<Thing> With(JsonSerializerOptions options) =>
            new(store, "things/", new JsonCollectionOptions { SerializerOptions = options });
    }

    private static string IdsOf<T>(JsonPage<T> page) => string.Join(' ', page.Items.Select(item => item.Id));

    private static void Refused<T>(JsonCollection<T> collection, Expression<Func<T, object?>> member, string reason) =>
        Assert.Contains(reason, Assert.Throws<ArgumentException>(() => collection.WithIndex("one", member)).Message);

    internal readonly record struct Point(int X);

    internal sealed record Address(string City);

    [JsonConverter(typeof(UserIdConverter))]
    internal sealed record UserId(string Text);

    internal sealed record Thing
    {
        public string FullName { get; init; } = "";

        [JsonPropertyName("n")]
        public long? Count { get; init; }

        public decimal Price { get; init; }

        [JsonNumberHandling(JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString)]
        public int Quoted { get; init; }

        public int Double => 2 * Quoted;

        public bool IsOpen { get; init; }

        public DateTimeOffset At { get; init; }

        public DateTime Utc { get; init; }

        public DateOnly? Day { get; init; }

        public Size Size { get; init; }

        [JsonConverter(typeof(JsonStringEnumConverter<Size>))]
        public Size? Named { get; init; }

        public Guid Key { get; init; }

        [JsonConverter(typeof(UnixConverter))]
        public DateTimeOffset? Seconds { get; init; }

        [JsonConverter(typeof(ScaleConverter))]
        public decimal Cents { get; init; }

        [JsonConverter(typeof(ScaleConverter))]
        public decimal? Percent { get; init; }

        public UserId? Owner { get; init; }

        public Address? Home { get; init; }

        public Point? Spot { get; init; }
    }

    internal sealed class Odd
    {
        [JsonIgnore]
        public int Ignored { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public string Text { get; set; } = "";

        public string[] Tags { get; set; } = [];

        public byte[] Bytes { get; set; } = [];

        public object? Anything { get; set; }

        public Address? Home { get; set; }

        public UserId? Owner { get; set; }

        public TimeSpan Span { get; set; }

        [JsonConverter(typeof(GermanDateConverter))]
        public DateOnly German { get; set; }

        [JsonPropertyName("a.b")]
        public int Dotted { get; set; }

        [JsonPropertyName("x")]
        public int Lower { get; set; }

        [JsonPropertyName("X")]
        public int Upper { get; set; }

        internal int Hidden { get; set; }
    }

    [JsonDerivedType(typeof(Dog), "dog")]
    internal class Animal
    {
        public virtual string? Name { get; set; }
    }

    internal sealed class Dog : Animal
    {
        [JsonPropertyName("callName")]
        public override string? Name { get; set; }
    }

    internal sealed class UserIdConverter : JsonConverter<UserId>
    {
        public override UserId Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetString()![5..]);

        public override void Write(Utf8JsonWriter writer, UserId value, JsonSerializerOptions options) =>
            writer.WriteStringValue($"user-{value.Text}");
    }

    internal sealed class UnixConverter : JsonConverter<DateTimeOffset>
    {
        public override DateTimeOffset Read(
            ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            DateTimeOffset.FromUnixTimeSeconds(reader.GetInt64());

        public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(value.ToUnixTimeSeconds());
    }

    // It passes a value of its own type back to the serializer.
    internal sealed class ScaleConverter : JsonConverter<decimal>
    {
        public override decimal Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetDecimal() / 100;

        public override void Write(Utf8JsonWriter writer, decimal value, JsonSerializerOptions options) =>
            JsonSerializer.Serialize(writer, value * 100, options);
    }

    internal sealed class GermanDateConverter : JsonConverter<DateOnly>
    {
        public override DateOnly Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            DateOnly.ParseExact(reader.GetString()!, "dd.MM.yyyy", CultureInfo.InvariantCulture);

        public override void Write(Utf8JsonWriter writer, DateOnly value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString("dd.MM.yyyy", CultureInfo.InvariantCulture));
    }

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
    [JsonSerializable(typeof(Thing))]
    [JsonSerializable(typeof(Odd))]
    internal sealed partial class ThingJson : JsonSerializerContext;
}
