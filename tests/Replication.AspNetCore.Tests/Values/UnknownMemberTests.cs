using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace Replication.AspNetCore.Tests.Values;

public sealed partial class UnknownMemberTests : StoredJson
{
    private const string Lines = "[{'name':'a','n':1,'x':1},{'name':'b','n':1,'x':2},{'name':'c','n':1}]";

    [Fact]
    public async Task An_update_keeps_unknown_members_byte_for_byte()
    {
        const string Unknown = "'big':123456789012345678901234567890.10e-400,'é\\u0041':['語',null,{}]";

        Assert.Equal(
            $"{{'kind':2,'name':'a','n':2,'inner':{{'name':null,'n':0,'x':1}},{Unknown}}}",
            await UpdateAsync<Line>(
                $"{{'kind':2,'NAME':'a',{Unknown},'n':1,'inner':{{'n':0,'x':1}}}}", line => line with { N = 2 }));
        await Store.UpdateJsonAsync<Line>("c/1", line => line! with { N = 3, Inner = null });
        Assert.Equal($"{{'kind':2,'name':'a','n':3,{Unknown}}}", await StoredAsync());
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Options_choose_which_writes_keep_them(bool onUpdate, bool onReplace)
    {
        JsonCollectionOptions options = new()
        {
            SerializerOptions = new() { PropertyNamingPolicy = JsonNamingPolicy.KebabCaseUpper },
            KeepUnknownMembersOnUpdate = onUpdate,
            KeepUnknownMembersOnReplace = onReplace,
        };
        await using ServiceProvider services = new ServiceCollection().AddKeyedSingleton<IKeyValueStore>("s", Store)
            .AddJsonCollection<Line>("s", "c/", options).BuildServiceProvider();
        var items = services.GetRequiredService<JsonCollection<Line>>();

        Assert.Equal(Expected(onUpdate), await UpdateAsync("{'name':'a','x':1}", line => line, items));
        await PutAsync("{'name':'b','x':1}");
        await items.ReplaceAsync("1", new("a", 0), "*");
        Assert.Equal(Expected(onReplace), await StoredAsync());
        Assert.False(options.SerializerOptions.IsReadOnly);

        static string Expected(bool keeps) => keeps ? "{'NAME':'a','N':0,'x':1}" : "{'NAME':'a','N':0}";
    }

    [Theory]
    [InlineData("replace")]
    [InlineData("upsert")]
    [InlineData("tx.Replace")]
    [InlineData("tx.Upsert")]
    public async Task A_replacement_keeps_them_unless_the_item_is_unreadable_or_the_view_drops_them(string how)
    {
        const string Stored = "{'name':'b','inner':{'y':2},'x':1}";
        const string Bare = "{'name':'a','n':0,'inner':{'name':'i','n':1}}";

        Assert.Equal(
            "{'name':'a','n':0,'inner':{'y':2,'name':'i','n':1},'x':1}", await WriteAsync(Stored, Items<Line>()));
        Assert.Equal(Bare, await WriteAsync(Stored, Items<Line>().WithoutUnknownMembers()));
        Assert.Equal(Bare, await WriteAsync("{'n':'many','x':1}", Items<Line>()));
        Assert.Equal(Bare, await WriteAsync("not JSON", Items<Line>()));

        async Task<string?> WriteAsync(string json, JsonCollection<Line> items)
        {
            Line line = new Line("a", 0) with { Inner = new("i", 1) };
            await PutAsync(json);
            await (how switch
            {
                "replace" => items.ReplaceAsync("1", line, "*"),
                "upsert" => items.UpsertAsync("1", line),
                _ => (Task)items.TransactAsync(tx =>
                {
                    if (how == "tx.Replace")
                    {
                        tx.Replace(items, "1", line);
                    }
                    else
                    {
                        tx.Upsert(items, "1", line);
                    }

                    return Task.FromResult(tx.Commit());
                }),
            });
            return await StoredAsync();
        }
    }

    [Fact]
    public async Task What_is_removed_or_ignored_does_not_come_back()
    {
        Assert.Equal(
            "{'a':{'name':null,'n':1,'x':1}}",
            await UpdateAsync<Dictionary<string, Line>>(
                "{'a':{'n':0,'x':1},'b':{'x':2}}", all => new() { ["a"] = all["a"] with { N = 1 } }));
        Assert.Equal(
            "{'new_name':'b','note':'unknown'}",
            await UpdateAsync<Attributed>(
                "{'new_name':'a','secret':1,'field':1,'note':'unknown'}", item => new() { Note = "b" }));
        Assert.Equal("{'Node':{'a':1},'b':2}", await UpdateAsync<Open>("{'node':{'a':1,'A':2},'a':1,'b':2}", open =>
        {
            open.Rest.Remove("a");
            open.Node!.Remove("A");
            return open;
        }, Items<Open>(new JsonCollectionOptions { SerializerOptions = new() })));
    }

    [Fact]
    public async Task Only_a_changed_type_keeps_nothing()
    {
        const string Dog = "{'$type':'dog','breed':'pug','x':1}";

        Assert.Equal(Dog, await UpdateAsync<Pet>(Dog, _ => new Dog("pug")));
        Assert.Equal("{'$type':2,'lives':9}", await UpdateAsync<Pet>(Dog, _ => new Cat(9)));
        Assert.Equal("{'$type':'fish','x':1}", await UpdateAsync<Pet>("{'$type':'fish','x':1}", pet => pet with { }));
        Assert.Equal("{'$type':2,'lives':9}", await UpdateAsync<Pet>("{'$type':'fish','x':1}", _ => new Cat(9)));
        Assert.Equal("[{'$type':2,'lives':9}]", await UpdateAsync<Pet[]>($"[{Dog}]", _ => [new Cat(9)]));
    }

    [Fact]
    public async Task Elements_keep_their_members_by_instance_id_or_content()
    {
        Assert.Equal(
            "[{'name':'d','n':0},{'name':'c','n':2},{'name':'b','n':1,'x':2},{'name':'a','n':1,'x':1}]",
            await UpdateAsync<Line[]>(Lines, all => [new("d", 0), all[2] with { N = 2 }, all[1], new("a", 1)]));
        Assert.Equal("[{'name':'b','n':1,'x':2}]", await UpdateAsync<Line[]>(Lines, all => [all[1]]));
        Assert.Equal(
            "[{'name':null,'n':0,'x':2}]", await UpdateAsync<Line[]>("[{'n':0,'x':1},{'n':0,'x':2}]", all => [all[1]]));
        Assert.Equal(
            "[{'id':3,'n':0},{'id':2,'n':5,'x':2}]",
            await UpdateAsync<Row[]>("[{'id':1,'x':1},{'id':2,'x':2}]", all => [new(3, 0), all[1] with { N = 5 }]));
        Assert.Equal(
            "[{'id':1,'n':0,'x':1},{'id':2,'n':0,'x':2}]",
            await UpdateAsync<SortedSet<Row>>("[{'id':2,'x':2},{'id':1,'x':1}]", all => all));
        Assert.Equal(
            "{'done':[{'name':'a','n':1,'x':1}]}",
            await UpdateAsync<Dictionary<string, Line[]>>(
                $"{{'open':{Lines}}}", all => new() { ["done"] = [all["open"][0]] }));
    }

    [Fact]
    public async Task An_element_that_may_be_changed_or_replaced_is_refused()
    {
        await PutAsync(Lines);

        await AssertRefusedAsync<InvalidOperationException>(
            "'c/1' would lose the unknown member $[].x",
            () => Items<Line[]>().UpdateAsync("1", all => [all[0] with { N = 2 }, all[1]]));
        Assert.Equal(
            "[{'name':'a','n':2}]",
            await UpdateAsync<Line[]>("[{'name':'a','n':1,'x':null}]", all => [all[0] with { N = 2 }]));
    }

    [Fact]
    public async Task A_converter_keeps_the_members_that_it_does_not_read()
    {
        Assert.Equal("{'cents':6,'x':1}", await UpdateAsync<Money>("{'cents':5,'x':1}", sum => new(sum.Cents + 1)));
        Assert.Equal("{'cents':6}", await UpdateAsync<Money>("{'legacy':5}", sum => new(sum.Cents + 1)));
    }

    [Fact]
    public async Task Preserved_references_stay_valid()
    {
        JsonCollection<List<Mutable>> items = Items<List<Mutable>>(new JsonCollectionOptions
        {
            SerializerOptions = new(JsonSerializerOptions.Web) { ReferenceHandler = ReferenceHandler.Preserve },
        });
        const string Shared = "{'$id':'1','$values':[{'$id':'2','n':1,'x':1},{'$ref':'2'}]}";

        Assert.Equal(Shared, await UpdateAsync(Shared, all => all, items));
        await PutAsync("{'$id':'1','$values':[{'$id':'2','n':1,'x':{'$ref':'2'}}]}");
        await AssertRefusedAsync<NotSupportedException>("$[].x", () => items.UpdateAsync("1", all => all));
    }

    [Fact]
    public async Task Kept_members_count_toward_the_size_limit()
    {
        string large = $"{{'name':'','n':1,'x':'{new string('x', (1 << 20) - 100)}'}}";

        Assert.Equal(large, await UpdateAsync<Line>(large, line => line));
        await AssertRefusedAsync<ArgumentException>(
            "bytes", () => Items<Line>().UpdateAsync("1", line => line with { Name = new('a', 200) }));
    }

    [Fact]
    public async Task Items_of_either_casing_are_read_and_get_one_spelling()
    {
        const string Pascal = "{'Name':'a','N':1,'Inner':{'Name':'b','N':2},'x':1}";
        const string Camel = "{'name':'a','n':1,'inner':{'name':'b','n':2},'x':1}";

        Assert.Equal(Pascal, await UpdateAsync(Camel, line => line, Items(LineJson.Default.Line)));
        Assert.Equal(Camel, await UpdateAsync<Line>(Pascal, line => line));
        Assert.Equal(new("a", 1, new("b", 2)), await Store.GetJsonAsync("c/1", LineJson.Default.Line));
        JsonSerializerOptions snake = new() { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };
        JsonCollection<Person> people = Items<Person>(new JsonCollectionOptions { SerializerOptions = snake });
        Assert.Equal("{'first_name':'a'}", await UpdateAsync("{'firstName':'a'}", same => same, people));
    }

    private sealed record Line(
        string? Name, int N,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] Line? Inner = null);

    private sealed record Person(string FirstName);

    private sealed record Row(int Id, int N) : IComparable<Row>
    {
        public int CompareTo(Row? other) => Id.CompareTo(other?.Id ?? 0);
    }

    private sealed class Mutable
    {
        public int N { get; set; }
    }

    private sealed class Attributed
    {
        [JsonIgnore]
        public int Field = 1;

        [JsonPropertyName("new_name")]
        public required string Note { get; init; }

        [JsonIgnore]
        public int Secret { get; set; }
    }

    private sealed class Open
    {
        public JsonObject? Node { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement> Rest { get; } = [];
    }

    [JsonPolymorphic(IgnoreUnrecognizedTypeDiscriminators = true)]
    [JsonDerivedType(typeof(Dog), "dog"), JsonDerivedType(typeof(Cat), 2)]
    private record Pet;

    private sealed record Dog(string Breed) : Pet;

    private sealed record Cat(int Lives) : Pet;

    [JsonConverter(typeof(MoneyConverter))]
    private sealed record Money(int Cents);

    private sealed class MoneyConverter : JsonConverter<Money>
    {
        public override Money Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            JsonNode json = JsonNode.Parse(ref reader)!;
            return new((int)(json["legacy"] ?? json["cents"])!);
        }

        public override void Write(Utf8JsonWriter writer, Money value, JsonSerializerOptions options) =>
            new JsonObject { ["cents"] = value.Cents }.WriteTo(writer);
    }

    [JsonSerializable(typeof(Line))]
    private sealed partial class LineJson : JsonSerializerContext;
}
