using System.Diagnostics;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Cli.Gateway;
using Replication.Federation;
using Replication.Federation.Sqlite;
using Replication.Grpc;

namespace Replication.ProcessTests.Commands;

public sealed class GatewayCommandTests : ToolTestBase
{
    [Fact]
    public Task Get_scan_explain_export_and_reload_work_against_a_gateway() => WithDevAsync(["--nodes", "1"], async () =>
    {
        using ReplicationClient cluster = Connect();
        await cluster.KeyValueStore("kv").PutAsync("orders/1", "paid");
        await cluster.KeyValueStore("kv").PutAsync("orders/2", "open");
        await SucceedAsync("store", "create", "p", "--partitions=2");
        await using (SqliteConnection database = new($"Data Source={PathOf("old.db")};Pooling=false"))
        {
            database.Open();
            using SqliteCommand create =
                new("CREATE TABLE t (k TEXT, v TEXT); INSERT INTO t VALUES ('x', 'archived')", database);
            create.ExecuteNonQuery();
        }

        await File.WriteAllTextAsync(PathOf("gateway.yaml"), $$"""
            listen: 127.0.0.1:0
            sources:
              eu: {type: cluster, endpoints: ["{{Connection[1]}}"], timeout: 1min}
              parts: {type: cluster, endpoints: ["{{Connection[1]}}"], store: p, timeout: 1min}
              all: {type: cache, of: parts}
              hot: {type: cache, of: eu, prefix: orders/}
              old: {type: sqlite, path: old.db, table: t, keyColumn: k, valueColumn: {file: column}, timeout: 1min}
              gone: {type: sqlite, path: gone.db, table: t, keyColumn: k, breakDuration: 10min}
            mounts:
              - {prefix: o/eu/, sources: [hot, eu], sourcePrefix: orders/}
              - {prefix: o/old/, sources: [old]}
              - {prefix: p/, sources: [all, parts]}
              - {prefix: z/, sources: [gone], required: false}
            """);
        await File.WriteAllTextAsync(PathOf("column"), "v");
        Connection = [];
        Process gateway = Start("gateway", "--config", PathOf("gateway.yaml"));
        Assert.Matches(
            @"(?s)'orders/1'.*1 +eu.*excluded +hot.*serves only",
            await SucceedAsync("explain", "o/eu/1", "--config", PathOf("gateway.yaml")));
        Connection = ["--endpoints", new Uri($"{JsonNode.Parse(await NextLineAsync(gateway))!["address"]}").Authority];

        Assert.Equal("paid", await SucceedAsync("get", "o/eu/1"));
        Assert.Equal(0, (int)(await JsonAsync("status"))["node"]!);
        string[] rows = ["o/eu/1\tpaid", "o/eu/2\topen", "o/old/x\tarchived"];
        Assert.Equal(rows, Lines(await SucceedAsync("scan", "--prefix", "o/")));
        await FailAsync(9, "Mount 'z/' cannot be read", "scan");
        ProgramResult partial = await RunAsync("scan", "--partial", "optional");
        Assert.Equal(rows, Lines(partial.Output));
        Assert.Contains("gone", partial.Error);
        Assert.Contains("failed recently", $"{await JsonAsync("explain", "z/1")}");

        using ReplicationClient client = Connect();
        RangeQuery small = new(KeyRange.Prefix("o/")) { Limit = 1 };
        Assert.Equal(3, await client.KeyValueStore("kv").EnumerateAsync(small).CountAsync());

        // A partitioned store is one source, with a cache too, and an export takes more than one page.
        PartitionedStore parts = await cluster.OpenPartitionedStoreAsync("p");
        byte[] json = "{}"u8.ToArray();
        await Task.WhenAll(
            Enumerable.Range(0, 1100).Select(i => parts.TryPutAsync(Encoding.UTF8.GetBytes($"{i}"), json).AsTask()));
        JsonCollection<JsonObject> items = new(client.KeyValueStore("kv"), "p/");
        string[] ids = [.. Enumerable.Range(1080, 20).Select(i => $"{i}")];
        Assert.Equal(20, (await items.GetManyAsync(ids)).Items.Count);
        await FailAsync(9, "--ignore-expiry", "export", "--prefix", "p/");
        await FailAsync(9, "cannot tell when keys expire", "ttl", "p/1080");
        Assert.Equal(1102, Lines(await SucceedAsync("export", "--prefix", "p/", "--ignore-expiry")).Length);
        await Wait.UntilAsync("the cache serves", async () => await client.Gateway("kv").ReadRangeAsync(
                new(KeyRange.Prefix("p/")) { CountOnly = true }, ReadConsistency.Parse("bounded:60s"))
            is { Result: { Count: 1100, Staleness.Ticks: > 0 }, Coverage: [{ Source: "all" }, ..] });

        await cluster.KeyValueStore("kv").CommitAsync(
            new KeyValueTransaction().Then(TxnOperation.Put("orders/3", "held", ttl: TimeSpan.FromHours(1))));
        Assert.Contains("--ignore-expiry", (await RunAsync("export", "--prefix", "o/")).Error);
        Assert.Equal(6, Lines(await SucceedAsync("export", "--prefix", "o/", "--ignore-expiry")).Length);
        Assert.Contains("This server is a gateway", (await RunAsync("store", "create", "x")).Error);

        // A reload applies a changed secret, and neither a bad file nor a key that needs a restart changes anything.
        string warnings = "", valid = await File.ReadAllTextAsync(PathOf("gateway.yaml"));
        await ReloadAsync("gateway.yaml", valid.Replace("[old]", "[new]"), "unknown source 'new'");
        await ReloadAsync("gateway.yaml", valid + "\nstore: other", "'store' needs a restart");
        await ReloadAsync("gateway.yaml", valid.Replace("old.db, table: t", "old.db, table: u"), "lacks");
        await ReloadAsync("gateway.yaml", valid.Replace("k, valueColumn", "j, valueColumn"), "lacks");
        Assert.Equal("archived", await SucceedAsync("get", "o/old/x"));
        await ReloadAsync("gateway.yaml", valid.Replace("o/old/", "o/new/"), "Reloaded");
        await ReloadAsync("column", "k", "Reloaded");
        Assert.Equal("x", await SucceedAsync("get", "o/new/x"));

        PosixSignals.Send(gateway.Id, PosixSignals.Terminate);
        Assert.Equal(0, await ExitCodeAsync(gateway));
        Assert.Contains("Source old: Every get reads all", warnings + await gateway.StandardError.ReadToEndAsync());

        async Task ReloadAsync(string file, string text, string awaited)
        {
            await File.WriteAllTextAsync(PathOf(file), text);
            for (string line = ""; !line.Contains(awaited, StringComparison.Ordinal); warnings += line)
            {
                line = await gateway.StandardError.ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1))
                    ?? throw new EndOfStreamException(warnings);
            }
        }
    });

    [Fact]
    public async Task A_key_that_a_source_omits_is_never_reported_as_absent()
    {
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("skips", new Skipping(ReadLevel.Eventual)).Timeout = Patience;
            options.Mount("weak/", "skips").Consistency = ReadConsistency.Eventual;
            options.AddSource("primary", new Skipping(ReadLevel.Linearizable)).Timeout = Patience;
            options.Mount("strong/", "primary");
        });
        await using GatewayServer server =
            new(new GrpcTransportOptions { Listen = new(IPAddress.Loopback, 0) }, "kv", NullLoggerFactory.Instance);
        await server.StartAsync(new GatewayReader(reader), CancellationToken.None);
        Connection = ["--endpoints", server.Address!.Authority];

        await FailAsync(9, "may exist, but its source omits keys: it skips lists", "get", "weak/a");
        await FailAsync(9, "may exist", "get", "weak/a", "--consistency=linearizable", "--partial=stale");
        await FailAsync(9, "may exist", "ttl", "strong/a");
        await FailAsync(9, "--allow-filtered", "export", "--prefix", "strong/", "--ignore-expiry");
        await FailAsync(11, "was not found", "get", "unmounted");
        await FailAsync(0, "may lack keys: it skips lists", "scan", "--prefix", "weak/");
        Assert.Contains("may lack keys", (await RunAsync("scan", "--prefix", "weak/", "--count-only")).Error);
    }

    [Fact]
    public async Task A_collection_refuses_a_member_without_a_column()
    {
        await using (SqliteConnection database = new($"Data Source={PathOf("shop.db")};Pooling=false"))
        {
            await database.OpenAsync();
            await using SqliteCommand create = new(
                "CREATE TABLE t (k TEXT, unit_price REAL, v TEXT); INSERT INTO t VALUES ('a', 2.5, '{}')", database);
            await create.ExecuteNonQueryAsync();
        }

        await using FederatedReader reader = new(options =>
        {
            options.AddSource("rows", Source(null)).Timeout = Patience;
            options.Mount("rows/", "rows");
            options.AddSource("documents", Source("v")).Timeout = Patience;
            options.Mount("documents/", "documents");
        });
        await using GatewayServer server =
            new(new GrpcTransportOptions { Listen = new(IPAddress.Loopback, 0) }, "kv", NullLoggerFactory.Instance);
        await server.StartAsync(new GatewayReader(reader), CancellationToken.None);
        Connection = ["--endpoints", server.Address!.Authority];
        using ReplicationClient client = Connect();
        IKeyValueStore store = client.KeyValueStore("kv");

        JsonCollection<Misnamed> rows = new(store, "rows/");
        Func<Task>[] reads = [() => rows.GetAsync("a"), () => rows.GetManyAsync(["a"]), () => rows.GetPageAsync()];
        foreach (Func<Task> read in reads)
        {
            JsonException error = await Assert.ThrowsAsync<JsonException>(read);
            Assert.StartsWith("The table \"t\" has no column for Misnamed.Price.", error.Message);
        }

        Assert.Equal(2.5m, (await new JsonCollection<Product>(store, "rows/").GetAsync("a"))!.Value.UnitPrice);
        Assert.Equal(0, (await new JsonCollection<Misnamed>(store, "documents/").GetAsync("a"))!.Value.Price);

        SqliteSource Source(string? column) =>
            new(new() { Path = PathOf("shop.db"), Table = "t", KeyColumn = "k", ValueColumn = column });
    }

    private sealed record Product(decimal UnitPrice);

    private sealed record Misnamed(decimal Price);

    private sealed class Skipping(ReadLevel level) : IFederatedSource
    {
        public SourceCapabilities Capabilities { get; } = new(ScanSupport.Forward, level);

        public ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            new(new KeyValueReadResult { Level = level, Omission = "it skips lists" });

        public ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
            CancellationToken cancellationToken) =>
            new(new KeyValuePage { Items = [], Level = level, Omission = "it skips lists" });
    }
}
