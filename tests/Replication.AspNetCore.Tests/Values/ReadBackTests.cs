using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Dynamic;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Replication.Values;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>A value reads back equal, or its write names the member that would not.</summary>
public sealed partial class ReadBackTests
{
    private static readonly JsonSerializerOptions Plain = new(JsonSerializerOptions.Web);
    private static readonly JsonSerializerOptions Populating =
        new() { PreferredObjectCreationHandling = JsonObjectCreationHandling.Populate };

    [Fact]
    public void An_unreadable_member_is_named()
    {
        AssertRefused("Box`1.Value", new Box<BitArray>(new(3, true)));
        AssertRefused("Box`1.Value", new Box<BitArray>(new(3, true)), use: ValueUse.Message);
        AssertRefused("Playlist", new Playlist { Songs = ["one"] });
        AssertRefused("Converted.Unreadable", new[] { new Converted { Unreadable = "a" } });
        AssertRefused("Unbound", new Unbound(1));
    }

    [Fact]
    public void A_value_that_JSON_lacks_is_named()
    {
        Action[] writes =
        [
            () => Write(new Box<double[]>([double.NaN])), () => Write(new Box<Half>(Half.NaN)),
            () => Write(new Box<ImmutableArray<int>>(default)),
        ];

        Assert.All(writes, write => Assert.StartsWith(
            "Box`1.Value", Assert.Throws<ArgumentException>(write).Message, StringComparison.Ordinal));
    }

    [Fact]
    public void A_private_constructor_is_called_behind_a_getter_and_its_list_does_not_grow()
    {
        Hidden copy = Copy(new Holder(5), Populating).Part;

        Assert.Equal(5, Copy(new Holder(5)).Part.Number);
        Assert.Equal([1], copy.Marks);
    }

    [Fact]
    public void A_private_constructor_stands_in_for_one_whose_parameters_are_no_members() =>
        Assert.True(Copy(new Opened("ada", 5)) is { Owner: "ada", Balance: 5 });

    [Fact]
    public void An_event_of_a_derived_type_has_the_discriminator_of_its_base_class() =>
        Assert.Equal("{'$type':'hound','Legs':4}", Write(new Hound(4), new(), ValueUse.Message));

    [Fact]
    public void Half_a_surrogate_pair_is_named_as_the_cause() => Assert.Contains(
        "surrogate", Assert.Throws<NotSupportedException>(() => Write(new Box<string>("\U0001F600"[..1]))).Message);

    [Fact]
    public void A_getter_comes_back_exactly_whatever_its_initial_value()
    {
        Stamped copy = Copy(new Stamped(TimeSpan.FromHours(2)), Populating);

        Assert.Equal((TimeSpan.FromHours(2), 1), (copy.At.Offset, copy.Node?.Id));
    }

    [Fact]
    public void A_member_that_changes_is_named()
    {
        AssertRefused("Box`1.Value", new Box<ImmutableStack<Payment>>([new(1), new(2)]));
        AssertRefused("Box`1.Value", new Box<string>("half a pair \ud83d"));
        AssertRefused("Box`1.Value", new Box<StringBuilder>(new("text")));
        AssertRefused("Converted.Lowered", new Converted { Lowered = "A" });
        AssertRefused("Money.Currency", new Box<Money>(new() { Cents = 1, Currency = "USD" }));
        AssertRefused("Cart.Weight", new Cart([new() { Grams = 5 }]));
        AssertRefused(
            "Box`1.Value", new Box<Dictionary<string, int>>(new() { ["Key"] = 1 }),
            new(Plain) { DictionaryKeyPolicy = JsonNamingPolicy.CamelCase });
        AssertRefused("Numbered.Id", new Numbered(), new(Plain) { IgnoreReadOnlyProperties = true });
        AssertRefused("Node.Next", Node.Ring(), new(Plain) { ReferenceHandler = ReferenceHandler.IgnoreCycles });
    }

    [Fact]
    public void A_cleared_value_is_written_although_the_options_leave_it_out()
    {
        JsonSerializerOptions omitting = new(Plain) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault };

        Assert.Equal("{'plan':'trial','wantsMail':true}", Write(new Profile(), omitting));
        Assert.Equal(new Profile { Plan = null }, Copy(new Profile { Plan = null }, omitting));
        Assert.False(Copy(new Profile { WantsMail = false }).WantsMail);
        Assert.Equal(0, Copy(new Defaulted(0)).Retries);
        Assert.False(Copy(new Profile { WantsMail = false }, ReadBackJson.Default.Options).WantsMail);
        Assert.Contains(
            "'wantsMail':false", Write<object>(new Profile { WantsMail = false }, use: ValueUse.Message),
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_collection_class_keeps_its_properties_or_is_refused()
    {
        Basket basket = ["tea"];
        Assert.Equal("['tea']", Write(basket));

        basket.Owner = "ada";
        AssertRefused("Basket.Owner", basket);
        AssertRefused("Basket.Owner", new Box<IReadOnlyList<string>>(basket));
        AssertRefused("Basket.Owner", new Box<object>(basket));
        AssertRefused("Basket.Owner", new { basket }, use: ValueUse.Message);
    }

    [Fact]
    public void Without_reflection_a_collection_class_with_fields_is_refused()
    {
        JsonModel model = new(ReadBackJson.Default.Options, null, seesCode: false);
        JsonContract tags = new(ReadBackJson.Default.Tags, model), baskets = new(ReadBackJson.Default.Basket, model);

        Assert.Equal("[\"a\"]"u8.ToArray(), tags.Write(new Tags { "a" }, ValueUse.Item));
        Assert.Throws<NotSupportedException>(() => baskets.Write(new Basket(), ValueUse.Item));
        Assert.All(
            [typeof(SmallList), typeof(SmallCollection), typeof(SmallSet), typeof(SmallMap), typeof(SmallObservable)],
            type => Assert.True(Sequences.MayAddFields(type)));
    }

    [Fact]
    public void The_default_options_store_fields_and_others_refuse_to_lose_them()
    {
        Account account = new() { Owner = "Ada", Balance = 100, Secret = 1, Tags = { "a" } };

        Assert.Equal("{'owner':'Ada','balance':100,'tags':['a']}", Write(account));
        Assert.Equal(100, Copy(account).Balance);
        Assert.Contains("A", Copy(account).Tags);
        Assert.Equal("Ada", ContractOf<Account>(null).Read<Account>("""{"owner":"Ada"}"""u8.ToArray())!.Owner);
        Assert.Equal("{'count':2}", Write(new Backed { Count = 2 }));
        Assert.Equal("{'total':2,'owner':null}", Write(new Viewed { Sum = 2 }));
        AssertRefused("Ledger.Balance", new Ledger { Balance = 1 }, Plain);
        AssertRefused("[JsonInclude]", new Ledger { Balance = 1 }, ReadBackJson.Default.Options);
        AssertRefused("[JsonIgnore]", new { Ledger = new Ledger { Balance = 1 } }, Plain, ValueUse.Message);
        Assert.Equal("{'owner':null}", Write(new Ledger(), Plain));
    }

    [Fact]
    public void A_type_that_would_not_come_back_is_refused()
    {
        AssertRefused<Payment>("The Refund would be read back as Payment", new Refund(1));
        AssertRefused<Payment>("Refund", new Refund(1), use: ValueUse.Value);
        AssertRefused<IEvent>("[JsonDerivedType]", new Noted(1, "a"), use: ValueUse.Value);
        AssertRefused("Box`1.Value", new Box<Payment[]>([new Refund(1)]));
        Assert.Equal("{'amount':1,'note':'a'}", Write<Payment>(new Noted(1, "a"), use: ValueUse.Value));
    }

    [Fact]
    public void Events_need_no_reader_of_their_declared_type()
    {
        Noted noted = new(1, "a");
        const ValueUse Event = ValueUse.Message;

        Assert.Equal("{'amount':1}", Write<Payment>(new Refund(1), use: Event));
        Assert.Equal("{'value':{'note':'a','amount':1}}", Write(new Box<IEvent>(noted), use: Event));
        Assert.Equal("{'value':[{'amount':1,'note':'a'}]}", Write(new Box<Payment[]>([noted]), use: Event));
        Assert.Equal("{'all':[1]}", Write(new { All = new ReadOnlyCollection<int>([1]) }, use: Event));
        AssertRefused("Cart.Weight", new Box<IEvent>(new Cart([new() { Grams = 5 }])), use: Event);
    }

    [Fact]
    public void Data_is_compared_and_not_its_containers()
    {
        IDictionary<string, object?> bag = new ExpandoObject();
        (bag["n"], bag["at"], bag["list"], bag["none"]) = (1, Guid.Empty, (int[])[1], JsonElement.Parse("null"));
        bag["box"] = new Box<Payment>(new Noted(1, "a"));
        int[] numbers = [.. Enumerable.Range(0, 20_000)];

        Assert.Equal("{'value':[1,2]}", Write(new Box<IReadOnlyList<int>>([1, 2])));
        Assert.Equal("{'value':[2]}", Write(new Box<IEnumerable<int>>(numbers.Where(n => n == 2))));
        Assert.Contains("'note':'a'", Write(bag), StringComparison.Ordinal);
        Assert.Equal(numbers, Copy(new SortedSet<int>(numbers, Comparer<int>.Create((a, b) => b - a))));
        Assert.Equal(20_000, Copy(new ConcurrentDictionary<string, int>(numbers.ToDictionary(n => $"{n}"))).Count);
        Assert.Equal(50, Copy(numbers[..50].Select(n => new Node { Id = n }).ToImmutableHashSet()).Count);
        Assert.Equal("{'value':{'a':[1.0]}}", Write(new Box<JsonNode?>(JsonNode.Parse("""{ "a": [1.0] }"""))));
        Assert.Equal("{'value':'AQ=='}", Write(new Box<ReadOnlyMemory<byte>>((byte[])[1])));
        Assert.Equal("{'value':[1]}", Write(new Box<Memory<int>>((int[])[1])));
        Assert.Equal(2, Copy(Node.Ring(), new(Plain) { ReferenceHandler = ReferenceHandler.Preserve }).Next!.Id);
    }

    [Fact]
    public void Clocks_ignored_state_and_a_converters_precision_refuse_nothing()
    {
        DateTime at = new(2027, 1, 2, 3, 4, 5, 678, DateTimeKind.Utc);

        Assert.Equal(1, Copy(new Live { Id = 1, Cached = "a" }).Id);
        Assert.Equal(1, Copy(new Live { Id = 1 }, ReadBackJson.Default.Options).Id);
        Assert.Equal(at.AddMilliseconds(-678), Copy(new Converted { Seconds = at }).Seconds);
        Assert.Equal(3, Copy(Enumerable.Range(0, 3).Select(_ => Guid.NewGuid())).Count());
        Assert.Equal(1, Copy(new Money { Cents = 1 }).Cents);
    }

    [Fact]
    public void A_naming_policy_attribute_works_like_the_option()
    {
        JsonContract contract = ContractOf<Snake>(null);
        byte[] stored = """{"firstName":"a","old_secret":1}"""u8.ToArray();
        Snake read = contract.Read<Snake>(stored)!;

        Assert.Equal("{'first_name':'a'}", Write(read));
        Assert.Null(contract.FindUnknown(stored, read));
    }

    private static JsonContract ContractOf<T>(JsonSerializerOptions? options) =>
        JsonContract.Of(ValueFormats.JsonWith<T>(options));

    private static string Write<T>(T value, JsonSerializerOptions? options = null, ValueUse use = ValueUse.Item) =>
        Encoding.UTF8.GetString(ContractOf<T>(options).Write(value, use)).Replace('"', '\'');

    private static T Copy<T>(T value, JsonSerializerOptions? options = null) =>
        ContractOf<T>(options).Read<T>(ContractOf<T>(options).Write(value, ValueUse.Item))!;

    private static void AssertRefused<T>(
        string text, T value, JsonSerializerOptions? options = null, ValueUse use = ValueUse.Item) => Assert.Contains(
        text, Assert.Throws<NotSupportedException>(() => Write(value, options, use)).Message, StringComparison.Ordinal);

    private interface IEvent;

    private sealed record Box<T>(T Value);

    private record Payment(int Amount) : IEvent;

    private sealed record Refund(int Amount) : Payment(Amount);

    private sealed record Noted(int Amount, string Note) : Payment(Amount);

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    private sealed record Defaulted(int Retries = 3);

    private sealed record Cart(Parcel[] Parcels) : IEvent
    {
        public int Weight => Parcels.Sum(parcel => parcel.Grams);
    }

    private sealed class Parcel
    {
        internal int Grams { get; init; }
    }

    private sealed class Unbound(int seed)
    {
        public int Number { get; set; } = seed;
    }

    private sealed class Numbered
    {
        public Guid Id { get; } = Guid.NewGuid();
    }

    private sealed record Profile
    {
        public string? Plan { get; init; } = "trial";

        public string? Note { get; init; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool WantsMail { get; set; } = true;
    }

    private sealed class Playlist : IEnumerable<string>
    {
        public List<string> Songs { get; set; } = [];

        public IEnumerator<string> GetEnumerator() => Songs.GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class Tags : List<string>;

    private sealed class SmallList : List<int>
    {
        public byte Rank { get; set; }
    }

    private sealed class SmallCollection : Collection<int>
    {
        public byte Rank { get; set; }
    }

    private sealed class SmallSet : HashSet<int>
    {
        public byte Rank { get; set; }
    }

    private sealed class SmallMap : Dictionary<int, int>
    {
        public byte Rank { get; set; }
    }

    private sealed class SmallObservable : ObservableCollection<int>
    {
        public byte Rank { get; set; }
    }

    private sealed class Basket : List<string>
    {
        public string? Owner { get; set; }
    }

    private sealed class Account
    {
        public required int Balance;

        [JsonIgnore]
        public int Secret;

        public readonly HashSet<string> Tags = new(StringComparer.OrdinalIgnoreCase);

        public string? Owner { get; set; }
    }

    private sealed class Ledger
    {
        public int Balance;

        public string? Owner { get; set; }
    }

    private sealed class Backed
    {
        public int count;

        public int Count { get => count; set => count = value; }
    }

    private sealed class Viewed
    {
        public int Sum;

        public int Total => Sum;

        public string? Owner { get; set; }
    }

    private sealed class Holder(int number)
    {
        public Holder()
            : this(0)
        {
        }

        public Hidden Part { get; } = Hidden.Of(number);
    }

    private sealed class Stamped()
    {
        public Stamped(TimeSpan offset)
            : this() => (At, Node) = (At.ToOffset(offset), new() { Id = 1 });

        public DateTimeOffset At { get; } = DateTimeOffset.UnixEpoch;

        public Node? Node { get; }
    }

    private sealed class Hidden
    {
        private Hidden()
        {
        }

        public int Number { get; private set; }

        public List<int> Marks { get; set; } = [1];

        public static Hidden Of(int number) => new() { Number = number };
    }

    private sealed class Node
    {
        public int Id { get; set; }

        public Node? Next { get; set; }

        public static Node Ring()
        {
            Node first = new() { Id = 1 };
            first.Next = new() { Id = 2, Next = first };
            return first;
        }
    }

    private sealed class Live
    {
        public int Id { get; set; }

        [JsonIgnore]
        public string? Cached { get; set; }

        public bool IsCached => Cached is not null;

        public long Age => DateTime.UtcNow.Ticks - Id;

        public string Nonce => $"{Id} {Guid.NewGuid()}";
    }

    [JsonNamingPolicy(JsonKnownNamingPolicy.SnakeCaseLower)]
    private sealed class Snake
    {
        [JsonIgnore]
        public int OldSecret = 1;

        public string? FirstName { get; set; }
    }

    [JsonDerivedType(typeof(Hound), "hound")]
    private record Beast;

    private sealed record Hound(int Legs) : Beast;

    private sealed class Opened
    {
        public Opened(string owner, int opening) => (Owner, Balance) = (owner, opening);

        private Opened() => Owner = "";

        public string Owner { get; private set; }

        public int Balance { get; private set; }
    }

    private sealed class Converted
    {
        [JsonConverter(typeof(WriteOnly))]
        public string? Unreadable { get; set; }

        [JsonConverter(typeof(Lowering))]
        public string? Lowered { get; set; }

        [JsonConverter(typeof(UnixSeconds))]
        public DateTime Seconds { get; set; } = DateTime.UnixEpoch;
    }

    [JsonConverter(typeof(OnlyCents))]
    private sealed class Money
    {
        public int Cents { get; init; }

        public string Currency { get; init; } = "EUR";
    }

    private class Lowering : JsonConverter<string>
    {
        public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetString();

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToLowerInvariant());
    }

    private sealed class WriteOnly : Lowering
    {
        public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            throw new NotImplementedException();
    }

    private sealed class UnixSeconds : JsonConverter<DateTime>
    {
        public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            DateTime.UnixEpoch.AddSeconds(reader.GetInt64());

        public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options) =>
            writer.WriteNumberValue((long)(value - DateTime.UnixEpoch).TotalSeconds);
    }

    private sealed class OnlyCents : JsonConverter<Money>
    {
        public override Money Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new() { Cents = reader.GetInt32() };

        public override void Write(Utf8JsonWriter writer, Money value, JsonSerializerOptions options) =>
            writer.WriteNumberValue(value.Cents);
    }

    [JsonSerializable(typeof(Profile)), JsonSerializable(typeof(Ledger)), JsonSerializable(typeof(Live))]
    [JsonSerializable(typeof(Tags)), JsonSerializable(typeof(Basket))]
    private sealed partial class ReadBackJson : JsonSerializerContext;
}
