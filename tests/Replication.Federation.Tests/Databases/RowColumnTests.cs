using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Data.Sqlite;
using Replication.Access;
using Replication.Federation.Sqlite;

namespace Replication.Federation.Tests.Databases;

/// <summary>No member of a collection over a table stays at its default only because it has no column.</summary>
public sealed partial class RowColumnTests : IAsyncLifetime
{
    private readonly string _path = Path.GetTempFileName();

    public async ValueTask InitializeAsync()
    {
        await using SqliteConnection database = new($"Data Source={_path};Pooling=false");
        await database.OpenAsync();
        await using SqliteCommand setup = new(
            """
            CREATE TABLE products (sku TEXT PRIMARY KEY, unit_price REAL, note TEXT, document TEXT);
            INSERT INTO products VALUES ('a', 2.5, NULL, '{"sku": "a"}'), ('b', 4, NULL, '{"sku": "b"}')
            """,
            database);
        await setup.ExecuteNonQueryAsync();
    }

    public ValueTask DisposeAsync()
    {
        File.Delete(_path);
        return default;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_read_names_the_members_without_a_column(bool isGenerated)
    {
        await using FederatedReader reader = Open();
        JsonCollection<Misnamed> products = reader.AsCollection<Misnamed>("products/", OptionsOf(isGenerated));
        Func<Task>[] reads =
            [() => products.GetAsync("a"), () => products.GetManyAsync(["none", "b"]), () => products.GetPageAsync()];

        foreach (Func<Task> read in reads)
        {
            Assert.StartsWith(
                "The table \"products\" has no column for Misnamed.Price, Misnamed.Remark. "
                    + "Its columns are 'sku', 'unit_price', 'note', 'document'.",
                (await Assert.ThrowsAsync<JsonException>(read)).Message);
        }

        Assert.Null(await products.GetAsync("none"));
        Assert.Equal(2, await products.CountAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Null_columns_and_members_that_need_none_are_read(bool isGenerated)
    {
        await using FederatedReader reader = Open();

        Lenient read = (await reader.AsCollection<Lenient>("products/", OptionsOf(isGenerated)).GetAsync("a"))!.Value;

        Assert.Equal((2.5m, null, 7, 5m), (read.Price, read.Note, read.Stock, read.ForTwo));
    }

    [Fact]
    public async Task A_document_may_lack_members()
    {
        await using FederatedReader reader = Open(valueColumn: "document");
        JsonCollection<Misnamed> products = reader.AsCollection<Misnamed>("products/");

        Assert.Equal(new("a", 0), (await products.GetAsync("a"))!.Value);
        Assert.Equal(2, (await products.GetPageAsync()).Items.Count);
    }

    [Fact]
    public async Task A_mask_may_remove_a_column()
    {
        await using AccessController access = new(AccessPolicy.Parse("""
            version: 1
            principals: {support: [{subject: ada}]}
            rules: [{principals: [support], stores: [kv], allow: [read], mask: [unit_price]}]
            """));
        await using FederatedReader reader = Open(access: access);
        JsonCollection<Lenient> products = reader.AsCollection<Lenient>("products/", null, new() { Subject = "ada" });

        Assert.Equal(0, (await products.GetAsync("a"))!.Value.Price);
        Assert.Equal([0m, 0m], (await products.GetPageAsync()).Items.Select(item => item.Value.Price));
    }

    [Fact]
    public async Task A_union_checks_only_the_rows_of_its_table()
    {
        await using LocalStore store = await LocalStore.CreateInMemoryAsync();
        await store.PutAsync("0", """{"sku": "0"}""");
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("new", StoreSource.Primary(store)).Timeout = TimeSpan.FromMinutes(1);
            options.AddSource("old", Source(null)).Timeout = TimeSpan.FromMinutes(1);
            options.Mount("products/", "new").Union = true;
            options.Mount("products/", "old").Union = true;
        });

        Assert.Equal(3, (await reader.AsCollection<Lenient>("products/").GetPageAsync()).Items.Count);
        JsonCollection<Misnamed> products = reader.AsCollection<Misnamed>("products/");
        Assert.NotNull(await products.GetAsync("0"));
        await Assert.ThrowsAsync<JsonException>(() => products.GetAsync("a"));
        await Assert.ThrowsAsync<JsonException>(() => products.GetPageAsync());
    }

    private static JsonCollectionOptions OptionsOf(bool isGenerated) =>
        new() { SerializerOptions = isGenerated ? Generated.Default.Options : null };

    private SqliteSource Source(string? valueColumn) =>
        new(new() { Path = _path, Table = "products", KeyColumn = "sku", ValueColumn = valueColumn });

    private FederatedReader Open(string? valueColumn = null, AccessController? access = null) => new(options =>
    {
        options.Access = access;
        options.AddSource("shop", Source(valueColumn)).Timeout = TimeSpan.FromMinutes(1);
        options.Mount("products/", "shop");
    });

    internal sealed record Misnamed(string Sku, decimal Price)
    {
        public string? Remark { get; init; }
    }

    internal sealed record Lenient(
        [property: JsonPropertyName("unit_price")] decimal Price, string? Note, int Stock = 7)
    {
        public decimal ForTwo => 2 * Price;

        [JsonIgnore]
        public bool IsSelected { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Origin { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; set; }
    }

    [JsonSerializable(typeof(Misnamed))]
    [JsonSerializable(typeof(Lenient))]
    private sealed partial class Generated : JsonSerializerContext;
}
