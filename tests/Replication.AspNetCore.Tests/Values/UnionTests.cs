using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>The case of a union, or of a closed hierarchy, has the guarantees of any other type.</summary>
public sealed partial class UnionTests : StoredJson
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_update_keeps_the_unknown_members_of_a_case(bool generated)
    {
        const string Stored = "{'paid':{'number':'4','x':1},'refund':{'iban':'CH','y':2},"
            + "'tries':[{'iban':'DE','z':3},7,{'number':'5'}]}";
        JsonCollection<Order> orders = generated ? Items(UnionJson.Default.Order) : Items<Order>();

        Assert.Equal(Stored, await UpdateAsync(Stored, order => order with { }, orders));
        Assert.Equal(
            "{'paid':{'number':'9','x':1},'refund':{'number':'8'},'tries':[{'iban':'DE','z':3}]}",
            await UpdateAsync(Stored, order => new(new Card("9"), new Card("8"), [order.Tries[0]]), orders));
    }

    [Fact]
    public async Task An_item_may_be_a_union()
    {
        const string Stored = "{'number':'4','x':1}";

        Assert.Equal("{'number':'5','x':1}", await UpdateAsync<Payment>(Stored, _ => new Card("5")));
        Assert.Equal("{'iban':'CH'}", await UpdateAsync<Payment>(Stored, _ => new Transfer("CH")));
        Assert.Equal("[{'number':'4','x':1}]", await UpdateAsync<Several>($"[{Stored}]", several => several));
    }

    [Fact]
    public async Task A_case_is_read_in_either_casing_and_with_its_private_state()
    {
        await PutAsync("{'count':3}");

        Tally tally = (await Items<Tally>(new JsonCollectionOptions { SerializerOptions = new() }).GetAsync("1"))!.Value;

        Assert.Equal(3, Assert.IsType<Counter>(tally.Value).Count);
    }

    [Fact]
    public async Task A_case_that_would_lose_a_member_is_refused()
    {
        await AssertRefusedAsync<NotSupportedException>(
            "Points", () => Items<Order>().AddAsync("1", new(new GoldCard("4", 10), null, [])));
        await AssertRefusedAsync<NotSupportedException>(
            "Euros", () => Items<Priced>().AddAsync("1", Price.Of(250)));
    }

    [Fact]
    public async Task A_union_whose_cases_cannot_be_told_apart_is_refused()
    {
        await AssertRefusedAsync<NotSupportedException>(
            nameof(Ambiguous), () => Items<Ambiguous>().AddAsync("1", new Card("4")));
        await AssertRefusedAsync<NotSupportedException>(
            nameof(Ambiguous), () => Store.PutJsonAsync<Ambiguous[]>("c/1", [new Card("4")]));
        Assert.Throws<NotSupportedException>(() => OutboxEvent.Create<Ambiguous>("events", new Card("4")));
        await AssertRefusedAsync<NotSupportedException>(
            "JsonNumberHandling.Strict", () => Items<Box<Code>>().AddAsync("1", new("a")));
    }

    [Fact]
    public async Task A_case_that_would_come_back_as_another_is_refused()
    {
        await AssertRefusedAsync<NotSupportedException>(
            "The Voucher in the union Payment would be read back as Card",
            () => Items<Order>().AddAsync("1", new(7, null, [new Card("4"), new Voucher("4")])));
        await AssertRefusedAsync<NotSupportedException>(
            "The Int64 in the union Payment", () => Items<Order>().AddAsync("1", new(7L, null, [])));
    }

    [Fact]
    public async Task A_closed_hierarchy_needs_its_discriminator()
    {
        const string Stored = "{'$type':'Circle','radius':1,'x':1}";

        Assert.Equal(Stored.Replace("1,", "2,"), await UpdateAsync<Shape>(Stored, _ => new Circle(2)));
        await AssertRefusedAsync<NotSupportedException>(nameof(Gate), () => Items<Gate>().AddAsync("2", new Ajar(5)));
        await AssertRefusedAsync<NotSupportedException>(nameof(Gate), () => Items<Gate>().AddAsync("1", new Shut()));
        await AssertRefusedAsync<NotSupportedException>(
            nameof(Gate), () => Store.PutJsonAsync("c/1", new Box<Gate>(new Shut())));
    }

    internal record Card(string Number);

    internal sealed record GoldCard(string Number, int Points) : Card(Number);

    internal sealed record Transfer(string Iban);

    internal sealed record Voucher(string Number);

    internal sealed record Box<T>(T Content);

    internal union Code(int, string);

    [JsonUnion(TypeClassifier = typeof(ByMember))]
    internal union Payment(Card, Transfer, Voucher, int, long);

    internal union Ambiguous(Card, Transfer);

    internal union Several(Card[], bool);

    internal union Tally(Counter, bool);

    internal union Priced(Price, bool);

    internal sealed record Order(Payment Paid, Payment? Refund, Payment[] Tries);

    internal sealed class Counter
    {
        public int Count { get; private set; }
    }

    internal sealed class Price
    {
        private int _cents;

        public decimal Euros => _cents / 100m;

        public static Price Of(int cents) => new() { _cents = cents };
    }

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    internal closed record Shape;

    internal sealed record Circle(int Radius) : Shape;

    internal closed record Gate;

    internal sealed record Ajar(int Percent) : Gate;

    internal sealed record Shut : Gate;

    internal sealed class ByMember : JsonTypeClassifierFactory<Payment>
    {
        public override JsonTypeClassifier CreateJsonClassifier(
            JsonTypeClassifierContext context, JsonSerializerOptions options) => (ref Utf8JsonReader reader) =>
            reader.TokenType == JsonTokenType.Number ? typeof(int)
            : JsonElement.ParseValue(ref reader).TryGetProperty("iban", out _) ? typeof(Transfer)
            : typeof(Card);
    }

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(Order))]
    internal sealed partial class UnionJson : JsonSerializerContext;
}
