using System.Linq.Expressions;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.AspNetCore.Tests.Collections;

/// <summary>A lookup finds what a scan does in items that other versions wrote, or the index lists them.</summary>
[Collection(nameof(SharedCluster))]
public sealed class IndexAgreementTests(SharedCluster.Nodes cluster)
{
    private static readonly JsonSerializerOptions ByName = new(JsonSerializerOptions.Web)
    {
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.SnakeCaseLower) },
    };

    [Flags]
    internal enum State
    {
        New = 0,
        InProgress = 1,
        Done = 2,
        Closed = Done,
    }

    [Fact]
    public async Task A_missing_member_has_the_value_that_it_is_read_as()
    {
        await AgreesAsync<Order>(o => o.Shipped, "{}", """{"shipped":false}""", """{"shipped":true}""");
        await AgreesAsync<Order>(o => o.Plan, "{}", """{"plan":"trial"}""", """{"plan":null}""");
        await AgreesAsync<Order>(o => o.Note, "{}", """{"note":null}""", """{"note":"none"}""");
        await AgreesAsync<Order>(
            o => o.Home.City, "{}", """{"home":{}}""", """{"home":{"city":"Bern"}}""", """{"home":{"city":"?"}}""");
        await AgreesAsync<Checked>(c => c.Rank, """{"mail":"a@b","id":1}""", """{"mail":"a@b","id":1,"rank":7}""");
        await AgreesAsync<Sparse>(s => s.Count, "{}", """{"count":0}""", """{"count":1}""");
        await AgreesAsync<Picky>(p => p.Code, """{"code":"xyz"}""");
    }

    [Fact]
    public async Task A_missing_member_without_one_constant_value_is_a_problem()
    {
        await ListsAsync<Order>(o => o.Token, "{}");
        await ListsAsync<Order>(o => o.Day, "{}");
        await ListsAsync<Checked>(c => c.Label, """{"mail":"a@b","id":1}""");
        await ListsAsync<Checked>(c => c.Id, """{"mail":"a@b"}""");
        await ListsAsync<Animal>(a => a.Legs, """{"$type":"bird"}""");
    }

    [Fact]
    public async Task A_value_is_converted_as_the_reader_converts_it()
    {
        await AgreesAsync<Order>(
            ByName, o => o.State, "{}", """{"state":1}""", """{"state":"in_progress"}""",
            """{"state":"InProgress"}""", """{"state":"done"}""", """{"state":"CLOSED"}""", """{"state":3}""",
            """{"state":"done, in_progress"}""", """{"state":"2"}""");
        await AgreesAsync<Order>(o => o.Weight, """{"weight":0.1}""", """{"weight":"0.10000000149"}""");
        await AgreesAsync<Order>(o => o.Weight, """{"weight":"Infinity"}""", """{"weight":-0.0}""", "{}");
        await AgreesAsync<Order>(o => o.Small, """{"small":1.0001}""", """{"small":1}""", """{"small":10}""");
        await AgreesAsync<Order>(o => o.Money, """{"money":1.50}""", """{"money":1.5}""", """{"money":1e10}""");
    }

    [Fact]
    public async Task Any_other_value_is_a_problem_and_not_null()
    {
        await ListsAsync<Order>(o => o.Plan, """{"plan":7}""", "no JSON", "[]", """{"plan":"a","PLAN":"b"}""");
        await ListsAsync<Order>(o => o.Shipped, """{"shipped":null}""", """{"shipped":"true"}""");
        await ListsAsync<Order>(o => o.State, """{"state":"Done"}""");
        await ListsAsync<Order>(o => o.Home.City, """{"home":"Bern"}""");
        await ListsAsync<Order>(o => o.Money, """{"money":1.23456789}""");
        await ListsAsync<Order>(o => o.At, """{"at":"2020-01-01T00:00:00"}""");
    }

    [Fact]
    public async Task Names_are_matched_as_the_reader_matches_them()
    {
        await AgreesAsync<Order>(o => o.GrößeInÄ, """{"GRÖßEINä":1}""", """{"größeInÄ":1}""", """{"grosse":1}""");
        await AgreesAsync<Order>(
            new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower }, o => o.GrößeInÄ,
            """{"GrößeInÄ":1}""", """{"größe_in_ä":1}""", """{"GRÖßE_IN_Ä":1}""", "{}");
    }

    [Fact]
    public async Task A_computed_member_is_refused_with_the_alternative()
    {
        JsonCollection<Order> orders = new(await cluster.ResetAsync(remote: false), "orders/");

        foreach (Expression<Func<Order, object?>> member in (Expression<Func<Order, object?>>[])[
            o => o.PlanKey, o => o.Settable, o => o.Lower, o => o.Away.City])
        {
            string message = Assert.Throws<ArgumentException>(() => orders.WithIndex("one", member)).Message;
            Assert.Contains("is computed", message);
            Assert.Contains("Index the members that the value comes from", message);
        }

        JsonIndex<Order> folded = orders.WithIndex("one", o => o.Lower, ignoreCase: true).Index("one");
        Assert.True(folded.Definition.Members[0].IgnoreCase);
    }

    [Theory]
    [InlineData("José", "JOSÉ", true)]
    [InlineData("Иван", "ИВАН", true)]
    [InlineData("οδός", "ΟΔΌΣ", true)]
    [InlineData("𐐨", "𐐀", true)]
    [InlineData("Maße", "MASSE", false)]
    [InlineData("\u00E9", "e\u0301", false)]
    [InlineData("ı", "I", false)]
    public async Task Ignoring_case_folds_every_letter(string first, string second, bool areEqual)
    {
        JsonCollection<Order> orders = new JsonCollection<Order>(await cluster.ResetAsync(remote: true), NewPrefix())
            .WithUniqueIndex("plan", o => o.Plan, ignoreCase: true);
        await orders.CreateIndexesAsync();
        await orders.AddAsync("1", new() { Plan = first });

        bool isFound = await orders.Index("plan").GetAsync([second]) is not null;
        JsonWriteResult<Order> twin = await orders.AddAsync("2", new() { Plan = second });

        await (await cluster.ResetAsync(remote: true)).DropIndexAsync(orders.Index("plan").Definition);
        Assert.Equal((areEqual, areEqual), (isFound, twin.Status == JsonWriteStatus.UniqueViolation));
    }

    [Fact]
    public async Task A_DateTime_in_a_lookup_means_what_it_means_in_an_item()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<Order> orders =
            new JsonCollection<Order>(store, NewPrefix()).WithIndex("at", o => o.At, o => o.Day);
        DateTime noon = new(2026, 7, 1, 12, 0, 0), midnight = new(2026, 7, 1, 0, 0, 0, DateTimeKind.Local);

        // With an offset, the store cannot take it for UTC in any time zone.
        IndexQuery query = orders.View.Indexes!.All[0].QueryOf([noon, midnight], range: null);

        Assert.Equal([JsonSerializer.Serialize((DateTimeOffset)noon), "\"2026-07-01T00:00:00.0000000\""], query.Match);
    }

    private static string NewPrefix() => $"{Guid.NewGuid():N}/";

    private Task AgreesAsync<T>(Expression<Func<T, object?>> member, params string[] items) =>
        AgreesAsync(null, member, items);

    private Task AgreesAsync<T>(
        JsonSerializerOptions? json, Expression<Func<T, object?>> member, params string[] items) =>
        WithItemsAsync(json, member, items, async collection =>
        {
            Func<T, object?> valueOf = member.Compile();
            IReadOnlyList<JsonItem<T>> all = (await collection.GetPageAsync()).Items;
            foreach (IGrouping<object?, JsonItem<T>> equal in all.GroupBy(item => valueOf(item.Value)))
            {
                Assert.Equal(Ids(equal), Ids((await collection.Index("one").GetPageAsync([equal.Key])).Items));
            }

            string Ids(IEnumerable<JsonItem<T>> found) =>
                $"{member}: {string.Join(' ', found.Select(each => each.Id))}";
        });

    private Task ListsAsync<T>(Expression<Func<T, object?>> member, params string[] items) =>
        WithItemsAsync(null, member, items, async collection =>
        {
            JsonPage<T> problems = await collection.Index("one").GetProblemsAsync();
            Assert.Equal($"{member}: {items.Length}", $"{member}: {problems.Items.Count + problems.Unreadable.Count}");
            var error =
                await Assert.ThrowsAsync<KeyValueStoreException>(() => collection.Index("one").GetPageAsync([]));
            Assert.Equal(StoreError.IndexInvalid, error.Error);

            await Task.WhenAll(problems.Items.Select(item => collection.UpdateAsync(item.Id, same => same)));
            await Task.WhenAll(problems.Unreadable.Select(item => collection.DeleteAsync(item.Id, "*")));
            Assert.Equal(problems.Items.Count, (await collection.Index("one").GetPageAsync([])).Items.Count);
        });

    private async Task WithItemsAsync<T>(
        JsonSerializerOptions? json, Expression<Func<T, object?>> member, string[] items,
        Func<JsonCollection<T>, Task> check)
    {
        (IKeyValueStore store, string prefix) = (await cluster.ResetAsync(remote: true), NewPrefix());
        JsonCollection<T> collection =
            new JsonCollection<T>(store, prefix, new JsonCollectionOptions { SerializerOptions = json })
                .WithIndex("one", member);
        await collection.CreateIndexesAsync();
        await Task.WhenAll(items.Select((item, at) => store.PutStringAsync($"{prefix}{at}", item)));
        await check(collection);
        await store.DropIndexAsync(collection.Index("one").Definition);
    }

    internal sealed record Address(string City = "?");

    internal sealed class Order
    {
        public bool Shipped { get; set; }

        public string? Plan { get; set; } = "trial";

        public string? Note { get; set => field = value ?? "none"; } = "none";

        public Address Home { get; set; } = new("Bern");

        public Guid Token { get; set; } = Guid.NewGuid();

        public DateOnly Day { get; set; } = DateOnly.FromDateTime(DateTime.UtcNow);

        public DateTimeOffset At { get; set; }

        public State State { get; set; }

        public float Weight { get; set; }

        public BFloat16 Small { get; set; }

        public Decimal32 Money { get; set; }

        public int GrößeInÄ { get; set; }

        public string? PlanKey => Plan?.ToUpperInvariant();

        public string? Settable { get => PlanKey; set => _ = value; }

        public string Lower { get; set => field = value.ToLowerInvariant(); } = "";

        public Address Away => new(Plan ?? "");
    }

    internal sealed class Checked(string mail, string? label = null, int rank = 7)
    {
        public required int Id { get; init; }

        public string Mail { get; } = mail.Contains('@') ? mail : throw new ArgumentException("No address.");

        public string Label { get; } = label ?? $"{rank}";

        public int Rank { get; } = rank;
    }

    internal sealed class Picky(string code)
    {
        public string Code { get; } = code == "xyz" ? code : throw new ArgumentException("Unknown code.");
    }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    internal sealed record Sparse(int Count);

    [JsonDerivedType(typeof(Bird), "bird")]
    internal class Animal
    {
        public int Legs { get; set; } = 4;
    }

    internal sealed class Bird : Animal
    {
        public Bird() => Legs = 2;
    }
}
