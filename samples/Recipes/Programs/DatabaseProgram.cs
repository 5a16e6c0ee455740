using Microsoft.Data.Sqlite;
using Replication;
using Replication.Federation;
using Replication.Federation.Sqlite;

namespace Recipes.Programs;

public static class DatabaseProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        string path = args.FirstOrDefault("shop.db");
        await using SqliteConnection database = new($"Data Source={path};Pooling=false");
        await database.OpenAsync();
        await using SqliteCommand setup = new(
            "CREATE TABLE IF NOT EXISTS products AS SELECT 'tea' AS sku, 'Green tea' AS name", database);
        await setup.ExecuteNonQueryAsync();

        await using SqliteSource products =
            new(new() { Path = path, Table = "products", KeyColumn = "sku", ValueColumn = "name" });
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("shop", products);
            options.Mount("products/", "shop");
        });
        string? name = await reader.AsReader().GetStringAsync("products/tea");
        Console.WriteLine(name); // Green tea
        // end
        return name;
    }
}
