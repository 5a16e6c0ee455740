using Microsoft.Data.Sqlite;
using Npgsql;
using Replication.Federation;
using Replication.Federation.PostgreSql;
using Replication.Federation.Redis;
using Replication.Federation.Sqlite;
using StackExchange.Redis;

namespace FederationSample;

/// <summary>Fills each database as its own application would, and maps it to keys and values.</summary>
internal static class Databases
{
    public static IFederatedSource CreateCatalog(string path)
    {
        using SqliteConnection connection = new(
            new SqliteConnectionStringBuilder { DataSource = path, Pooling = false }.ToString());
        connection.Open();
        using SqliteCommand fill = new("""
            CREATE TABLE products (sku TEXT PRIMARY KEY, price REAL);
            INSERT INTO products VALUES ('tea', 4.5), ('coffee', 7.25)
            """, connection);
        fill.ExecuteNonQuery();

        SqliteSource catalog = new(new() { Path = path, Table = "products", KeyColumn = "sku" }); // rows as JSON
        return catalog;
    }

    public static async Task<IFederatedSource> CreateCustomersAsync(string connectionString)
    {
        // snippet: postgresql
        PostgreSqlSource customers = new(new()
        {
            ConnectionString = connectionString, // Host=db;Database=shop;Username=reader;Password=...
            Table = "federation_sample",
            KeyColumn = "id",
            KeyType = SqlKeyType.Integer,
            ValueColumn = "name",
        });
        // end

        await using NpgsqlDataSource database = NpgsqlDataSource.Create(connectionString);
        await using NpgsqlCommand fill = database.CreateCommand("""
            CREATE TABLE IF NOT EXISTS federation_sample (id integer PRIMARY KEY, name text);
            INSERT INTO federation_sample VALUES (9, 'Ada'), (10, 'Grace') ON CONFLICT DO NOTHING
            """);
        await fill.ExecuteNonQueryAsync();
        return customers;
    }

    public static async Task<IFederatedSource> CreateStockAsync(string connectionString)
    {
        // snippet: redis
        RedisSource stock = new(new()
        {
            ConnectionString = connectionString, // cache:6379,password=...
            KeyPrefix = "federation-sample:stock:",
            Index = "federation-sample:index",
        });
        // end

        await using ConnectionMultiplexer redis = await ConnectionMultiplexer.ConnectAsync(connectionString);
        ITransaction fill = redis.GetDatabase().CreateTransaction();
        await Task.WhenAll(
            fill.StringSetAsync("federation-sample:stock:tea", "120"),
            fill.SortedSetAddAsync("federation-sample:index", "tea", 0),
            fill.ExecuteAsync());
        return stock;
    }
}
