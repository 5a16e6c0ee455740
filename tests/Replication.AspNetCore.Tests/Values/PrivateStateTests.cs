using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication.AspNetCore.Tests.Values;

public sealed partial class PrivateStateTests : StoredJson
{
    [Theory]
    [InlineData("default")]
    [InlineData("generated")]
    [InlineData("mutable options")]
    public async Task Private_setters_and_lists_without_setters_come_back(string metadata)
    {
        JsonSerializerOptions options = new() { TypeInfoResolver = new DefaultJsonTypeInfoResolver() };
        JsonCollection<Account> accounts = metadata switch
        {
            "default" => Items<Account>(),
            "generated" => Items(Generated.Default.Account),
            _ => Items(options.GetTypeInfo<Account>()),
        };

        await accounts.AddAsync("1", new Account().Deposit(100));
        await accounts.UpdateAsync("1", account => account.Deposit(5));

        AssertDeposits((await accounts.GetAsync("1"))!.Value);
        AssertDeposits((await Store.GetJsonAsync<Account>("c/1"))!);
    }

    [Fact]
    public async Task A_class_with_only_a_private_constructor_comes_back()
    {
        await Items<Ticket>().AddAsync("1", Ticket.Open("late"));

        Assert.Equal("late", (await Items<Ticket>().GetAsync("1"))!.Value.Title);
        await AssertRefusedAsync<JsonException>("into the type IEvent", () => Items<IEvent>().GetAsync("1"));
    }

    [Fact]
    public void They_come_back_without_the_code_of_getters_as_with_Native_AOT()
    {
        JsonModel model = new(Generated.Default.Options, null, seesCode: false);
        JsonContract accounts = new(Generated.Default.Account, model), wallets = new(Generated.Default.Wallet, model);

        AssertDeposits(accounts.Read<Account>(accounts.Write(new Account().Deposit(100).Deposit(5), ValueUse.Item))!);
        accounts.CheckReadsBack("""{"Balance":1,"IsRich":true}"""u8.ToArray());
        Assert.Throws<NotSupportedException>(() => wallets.Write(new Wallet().Add(250), ValueUse.Item));
        Assert.Throws<NotSupportedException>(() => wallets.CheckReadsBack("""{"Euros":2.5}"""u8.ToArray()));
    }

    [Fact]
    public async Task State_behind_getters_comes_back()
    {
        Order order = new("Ada");
        order.Add(1);
        order.Add(-2);
        await Items<Order>().AddAsync("1", order);
        string? stored = await StoredAsync();

        await Items<Order>().UpdateAsync("1", same => same);
        Order read = (await Items<Order>().GetAsync("1"))!.Value;

        Assert.Equal(stored, await StoredAsync());
        Assert.Equal((order.Id, 2, -2, "b"), (read.Id, read.Version, read.Undo.Peek(), read.Notes["A"]));
        Assert.IsType<object>(read.Gate);
        read.Add(3);
        Assert.Equal([1, -2, 3], read.Lines);
    }

    [Fact]
    public async Task A_shared_list_is_not_changed_and_a_populated_one_does_not_grow()
    {
        const string Json = "{'shared':[2],'populated':[1,2]}";

        Assert.Equal(Json, await UpdateAsync<Lists>(Json, same => same));
        Assert.Equal([1], new Lists().Shared);
    }

    [Fact]
    public async Task Computed_members_are_computed_again()
    {
        await Items<Invoice>().AddAsync("1", new(2, 3));
        await Items<Invoice>().UpdateAsync("1", invoice => invoice with { Count = 4 });
        Assert.Equal(8, (await Items<Invoice>().GetAsync("1"))!.Value.Total);

        string? stored = await UpdateAsync<Invoice>(
            "{'price':2,'count':3,'isLate':true,'label':'old','ticks':1}", invoice => invoice with { Count = 5 });
        Assert.Contains("'isLate':false,'label':'5 x 2'", stored, StringComparison.Ordinal);
        Assert.Equal(
            "{'text':'ab','length':2,'x':1}", await UpdateAsync<Measured>("{'text':null,'x':1}", _ => new("ab")));
    }

    [Fact]
    public async Task State_that_cannot_come_back_refuses_only_the_writes_that_would_lose_it()
    {
        JsonCollection<Wallet> wallets = Items<Wallet>();
        await wallets.AddAsync("1", new());
        await AssertRefusedAsync<NotSupportedException>(
            "Wallet.Euros", () => wallets.UpdateAsync("1", one => one.Add(1)));
        await AssertRefusedAsync<NotSupportedException>(
            "Wallet.Euros", () => Store.PutJsonAsync("c/1", new Wallet().Add(1)));
        await AssertRefusedAsync<NotSupportedException>("BigInteger.", () => Store.PutJsonAsync("c/1", BigInteger.One));

        await PutAsync("{'euros':2.5}");
        JsonItem<Wallet> read = (await wallets.GetAsync("1"))!;
        await AssertRefusedAsync<NotSupportedException>("Wallet.Euros", () => wallets.UpdateAsync("1", same => same));
        await AssertRefusedAsync<NotSupportedException>(
            "Wallet.Euros", () => wallets.ReplaceAsync("1", read.Value, read.ETag));
        await AssertRefusedAsync<NotSupportedException>(
            "Wallet.Euros", () => Store.UpdateJsonAsync<Wallet>("c/1", same => same));
        Assert.True((await wallets.ReplaceAsync("1", new(), "*")).Succeeded);
    }

    [Fact]
    public async Task Members_that_cannot_be_deserialized_do_not_stop_reads()
    {
        await PutAsync("{'events':[{}],'unit':'kg','n':1}");

        Assert.Equal(1, (await Items<Aggregate>().GetAsync("1"))!.Value.N);
        await AssertRefusedAsync<NotSupportedException>(
            "Aggregate.Events", () => Items<Aggregate>().AddAsync("2", new() { Events = { new Placed("A", 1) } }));
    }

    [Fact]
    public async Task Fields_and_tuples_are_stored_with_any_metadata()
    {
        await Store.PutJsonAsync("c/1", new Located((1, 2), new() { X = 3 }), Generated.Default.Located);

        Assert.Equal("{'Pair':{'Item1':1,'Item2':2},'Point':{'Twice':6,'X':3}}", await StoredAsync());
        Assert.Equal((1, 2), (await Store.GetJsonAsync("c/1", Generated.Default.Located))!.Pair);
        Assert.Equal(3, (await Store.GetJsonAsync<Located>("c/1"))!.Point.X);
    }

    [Fact]
    public void An_event_has_the_members_of_its_actual_type()
    {
        Placed placed = new("A12", 2);

        Assert.Equal("{'seat':'A12','count':2}", Json(OutboxEvent.Create<IEvent>("e", placed)));
        Assert.Equal("{'seat':'A12','count':2}", Json(OutboxEvent.Create<Raised>("e", placed)));
        Assert.Equal("{'seat':'A12','count':2}", Json(OutboxEvent.Create<object>("e", placed)));
        Assert.Equal("{'kind':'placed','seat':'A12'}", Json(OutboxEvent.Create<IPublic>("e", placed)));
        Assert.Equal(
            "{'all':[{'seat':'A12','count':2}]}",
            Json(OutboxEvent.Create<object>("e", new { All = new IEvent[] { placed } })));
        Assert.Equal("{'Seat':'A12','Count':2}", Json(OutboxEvent.Create("e", placed, Generated.Default.IEvent)));
        Assert.Equal("{}", Json(OutboxEvent.Create("e", new Raised(), Generated.Default.IEvent)));
        Assert.Contains(
            "Cancelled.Reason",
            Assert.Throws<NotSupportedException>(
                () => OutboxEvent.Create("e", new Cancelled("rain"), Generated.Default.IEvent)).Message,
            StringComparison.Ordinal);
        Assert.Equal("{'Seat':'A12','Count':2}", Json(OutboxEvent.Create("e", placed, WritesOnly.Default.Raised)));
        Linked cycle = new();
        cycle.Next = cycle;
        Assert.Throws<NotSupportedException>(() => OutboxEvent.Create<IEvent>("e", cycle));

        static string Json(OutboxEvent created) => Encoding.UTF8.GetString(created.Data).Replace('"', '\'');
    }

    [Fact]
    public async Task A_derived_value_is_stored_whole_or_refused()
    {
        Placed placed = new("A12", 2);

        await Store.PutJsonAsync<Raised>("c/1", placed);

        Assert.Equal(placed, await Store.GetJsonAsync<Placed>("c/1"));
        await AssertRefusedAsync<NotSupportedException>(
            "Placed.Seat", () => Items<Raised>().ReplaceAsync("1", placed, "*"));
        await AssertRefusedAsync<NotSupportedException>(
            "Placed.Seat", () => Store.PutJsonAsync<Raised[]>("c/1", [placed]));
        await AssertRefusedAsync<NotSupportedException>(
            "read back as Raised", () => Items<Raised>().AddAsync("2", new Cancelled(null)));
    }

    [Fact]
    public async Task A_MessagePack_value_is_stored_whole_or_refused()
    {
        Placed placed = new("A12", 2);
        Dictionary<string, Account[]> accounts = new() { ["k"] = [new()] };

        await Store.PutMessagePackAsync("a", accounts);
        await Store.PutMessagePackAsync("a", new Immutable(DateTime.Now, [placed], (1, placed)));
        await Store.PutMessagePackAsync<Raised>("b", placed);

        Assert.Equal(placed, await Store.GetMessagePackAsync<Placed>("b"));
        accounts["k"][0].Deposit(1);
        await AssertRefusedAsync<NotSupportedException>(
            "Account.Balance", () => Store.PutMessagePackAsync("c/1", accounts));
        await AssertRefusedAsync<NotSupportedException>(
            "Placed.Seat", () => Store.PutMessagePackAsync<Raised[]>("c/1", [placed]));
    }

    private static void AssertDeposits(Account account)
    {
        Assert.Equal((105, 2, DayOfWeek.Friday), (account.Balance, account.Version, account.Day));
        Assert.Equal([0, 100, 5], account.Entries);
        Assert.Contains("USED", account.Tags);
        Assert.True(account.IsRich);
    }

    public interface IEvent;

    public interface IPublic
    {
        string Kind => "placed";

        [JsonIgnore]
        int Count { get; }
    }

    public record Raised : IEvent;

    public sealed record Placed(string Seat, int Count) : Raised, IPublic;

    private sealed record Cancelled(string? Reason) : Raised;

    public sealed class Immutable(DateTime at, IReadOnlyList<Placed> all, (int, Placed) pair)
    {
        public DateTime At => at;

        public IReadOnlyList<Placed> All => all;

        public (int, Placed) Pair => pair;
    }

    private sealed class Linked : IEvent
    {
        public IEvent? Next { get; set; }
    }

    public abstract class Entity
    {
        [JsonInclude]
        public int Version { get; internal set; }

        [JsonConverter(typeof(JsonStringEnumConverter<DayOfWeek>))]
        public DayOfWeek Day { get; private set; }

        protected void Touch() => (Version, Day) = (Version + 1, DayOfWeek.Friday);
    }

    public sealed class Account : Entity
    {
        public int Balance { get; private set; }

        public List<int> Entries { get; } = [0];

        public HashSet<string> Tags { get; } = new(StringComparer.OrdinalIgnoreCase);

        public bool IsRich => Balance > 100;

        public Account Deposit(int amount)
        {
            Balance += amount;
            Entries.Add(amount);
            Tags.Add("used");
            Touch();
            return this;
        }
    }

    private sealed class Order(string customer)
    {
        private readonly List<int> _all = [];
        private Dictionary<string, string>? _notes;
        private int _changes;

        public string Customer => customer;

        public Guid Id { get; } = Guid.NewGuid();

        public IEnumerable<int> Refunds => _all.Where(line => line < 0);

        public ReadOnlyCollection<int> Lines => _all.AsReadOnly();

        public object Gate { get; } = new();

        public int Version => _changes;

        public Stack<int> Undo { get; } = [];

        public IDictionary<string, string> Notes => _notes ??= new(StringComparer.OrdinalIgnoreCase);

        public ImmutableArray<int> Recent { get; private set; } = [];

        public void Add(int line)
        {
            _all.Add(line);
            Undo.Push(line);
            (Notes["a"], Recent, _changes) = ("b", [line], _changes + 1);
        }
    }

    private sealed class Lists
    {
        private static readonly List<int> Defaults = [1];

        public List<int> Shared { get; } = Defaults;

        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<int> Populated { get; set; } = [1];
    }

    private sealed record Invoice(int Price, int Count)
    {
        private readonly TimeProvider _clock = TimeProvider.System;

        public int Total { get; } = Price * Count;

        public bool IsLate => _clock.GetUtcNow().Year < Count;

        public string Label => field ??= $"{Count} x {Price}";

        public long Ticks => _clock.GetTimestamp();
    }

    private sealed record Measured(string Text)
    {
        public int Length => Text.Length;
    }

    private sealed class Wallet
    {
        private long _cents;

        public decimal Euros => _cents / 100m;

        public Wallet Add(long cents)
        {
            _cents += cents;
            return this;
        }
    }

    private sealed class Aggregate
    {
        public List<IEvent> Events { get; } = [];

        [JsonConverter(typeof(WriteOnly))]
        public string Unit { get; } = "kg";

        public int N { get; set; }
    }

    private sealed class Ticket
    {
        private Ticket()
        {
        }

        public string Title { get; private set; } = "";

        public static Ticket Open(string title) => new() { Title = title };
    }

    private sealed class WriteOnly : JsonConverter<string>
    {
        public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new NotSupportedException();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value);
    }

    private sealed record Located((int, int) Pair, Point Point);

    private struct Point
    {
        public int X;

        public readonly int Twice => 2 * X;
    }

    [JsonSerializable(typeof(Account)), JsonSerializable(typeof(Wallet)), JsonSerializable(typeof(Located))]
    [JsonSerializable(typeof(IEvent)), JsonSerializable(typeof(Placed))]
    private sealed partial class Generated : JsonSerializerContext;

    [JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Serialization)]
    [JsonSerializable(typeof(Raised)), JsonSerializable(typeof(Placed))]
    private sealed partial class WritesOnly : JsonSerializerContext;
}
