using System.Data.Common;
using FederationSample;
using Replication;
using Replication.Federation;
using StackExchange.Redis;

DirectoryInfo root = Directory.CreateTempSubdirectory("federation-");
try
{
    await using Cluster eu = await Cluster.StartAsync(Path.Combine(root.FullName, "eu"));
    await using Cluster us = await Cluster.StartAsync(Path.Combine(root.FullName, "us"));
    using ReplicationClient client = new(new()
    {
        Endpoints = { us.Address },
        AttemptTimeout = TimeSpan.FromSeconds(10),
        CallTimeout = TimeSpan.FromSeconds(30),
    });
    IKeyValueStore embedded = eu.Host.KeyValueStore("orders"), remote = client.KeyValueStore("orders");
    await embedded.PutStringAsync("1", "2 tea");
    await remote.PutStringAsync("1", "1 coffee");
    List<string> expected = ["orders/eu/1 = 2 tea", "orders/us/1 = 1 coffee"];

    List<(string Prefix, string Name, IFederatedSource Source)> databases =
        [("catalog/", "sqlite", Databases.CreateCatalog(Path.Combine(root.FullName, "catalog.db")))];
    expected.Add("""catalog/coffee = {"sku":"coffee","price":7.25}""");
    expected.Add("""catalog/tea = {"sku":"tea","price":4.5}""");
    if (Environment.GetEnvironmentVariable("FEDERATION_POSTGRESQL") is { Length: > 0 } postgres)
    {
        databases.Add(("customers/", "postgresql", await Databases.CreateCustomersAsync(postgres)));
        expected.AddRange("customers/9 = Ada", "customers/10 = Grace");
    }

    if (Environment.GetEnvironmentVariable("FEDERATION_REDIS") is { Length: > 0 } redis)
    {
        databases.Add(("stock/", "redis", await Databases.CreateStockAsync(redis)));
        expected.Add("stock/tea = 120");
    }

    await using FederatedReader reader = new(options =>
    {
        options.Region = "eu";
        options.AddSource("eu", StoreSource.Primary(embedded), region: "eu");
        options.AddSource("us", StoreSource.Primary(remote), region: "us");
        options.Mount("orders/eu/", "eu");
        options.Mount("orders/us/", "us").Required = false;
        foreach ((string prefix, string name, IFederatedSource source) in databases)
        {
            options.AddSource(name, source).Timeout = TimeSpan.FromSeconds(30);
            options.Mount(prefix, name);
        }
    });

    await Scenario.RunAsync(reader, us, [.. expected.Order(StringComparer.Ordinal)]);
    Console.WriteLine("\nOK: every result and its coverage was right.");
    return 0;
}
catch (Exception e) when (e is InvalidDataException or ReplicationException or DbException or RedisException
    or ArgumentException)
{
    Console.Error.WriteLine($"FAILED: {e.Message}");
    return 1;
}
finally
{
    root.Delete(recursive: true);
}
