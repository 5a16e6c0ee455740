using Microsoft.AspNetCore.Builder;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Replication;
using Replication.Federation;
using Replication.Federation.Sqlite;

namespace ShopService.Seating;

/// <summary>The federation: prices from a SQLite file beside the data directory, and the orders.</summary>
internal static class Catalog
{
    public static void Register(WebApplicationBuilder builder, string store)
    {
        string path = Path.GetFullPath($"{builder.Configuration["Replication:DataDirectory"]}.catalog.db");
        using (SqliteConnection database = new($"Data Source={path};Pooling=false"))
        {
            database.Open();
            using SqliteCommand setup = new(
                "CREATE TABLE IF NOT EXISTS products (sku TEXT PRIMARY KEY, price INTEGER);"
                    + "INSERT OR IGNORE INTO products VALUES ('ticket', 42)",
                database);
            setup.ExecuteNonQuery();
        }

        IConfiguration federation = new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Sources:catalog:Type"] = "sqlite",
            ["Sources:catalog:Path"] = path,
            ["Sources:catalog:Table"] = "products",
            ["Sources:catalog:KeyColumn"] = "sku",
            ["Sources:main:Type"] = "cluster",
            ["Sources:main:Store"] = store,
            ["Mounts:0:Prefix"] = "products/",
            ["Mounts:0:Sources:0"] = "catalog",
            ["Mounts:1:Prefix"] = "sales/",
            ["Mounts:1:Sources:0"] = "main",
            ["Mounts:1:SourcePrefix"] = "orders/",
        }).Build();
        builder.Services.AddFederatedReader(federation)
            .AddSourceType<SqliteSourceOptions>("sqlite", (_, options) => new SqliteSource(options))
            .AddJsonCollection<Product>("products/");
    }

    public static async Task<int> GetPriceAsync(IServiceProvider services) =>
        (await services.GetRequiredService<JsonCollection<Product>>().GetAsync("ticket"))!.Value.Price;

    private sealed record Product(int Price);
}
