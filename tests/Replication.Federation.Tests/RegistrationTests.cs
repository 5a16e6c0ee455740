using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Federation.Sqlite;

namespace Replication.Federation.Tests;

/// <summary>A reader from configuration, with its health check and typed collections.</summary>
public sealed class RegistrationTests : IAsyncLifetime
{
    private const string Settings = """
        {"Federation": {
          "Sources": {
            "main": {"Type": "cluster", "Store": "kv", "Timeout": "1min"},
            "hot": {"Type": "cache", "Of": "main", "Prefix": "catalog/"},
            "shop": {"Type": "sqlite", "Path": "PATH", "Table": "products", "KeyColumn": "sku", "Timeout": "00:01:00"}
          },
          "Mounts": [
            {"Prefix": "catalog/", "Sources": ["hot", "main"], "SourcePrefix": "catalog/", "Consistency": "prefix"},
            {"Prefix": "products/", "Sources": "shop"},
            {"Prefix": "needed/", "Sources": ["first", "second"]},
            {"Prefix": "optional/", "Sources": ["third"], "Required": false}
          ]
        }}
        """;

    private readonly string _path = Path.GetTempFileName();
    private readonly FakeSource[] _own = [new(), new(), new()];
    private LocalStore _store = null!;

    public async ValueTask InitializeAsync()
    {
        _store = await LocalStore.CreateInMemoryAsync();
        await _store.PutAsync("other", "A cache needs a store that has revisions.");
        await using SqliteConnection database = new($"Data Source={_path};Pooling=false");
        await database.OpenAsync();
        await using SqliteCommand setup = new(
            "CREATE TABLE products (sku TEXT PRIMARY KEY, unit_price REAL, NAME TEXT);"
            + "INSERT INTO products VALUES ('a', 2.5, 'Tea'), ('b', 4, 'Cake')", database);
        await setup.ExecuteNonQueryAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync();
        File.Delete(_path);
    }

    [Fact]
    public async Task A_collection_over_a_table_maps_its_columns_and_cannot_write()
    {
        await using ServiceProvider provider = Build(Settings);
        JsonCollection<Product> products = provider.GetRequiredService<JsonCollection<Product>>();
        Assert.Equal(new("a", 2.5m, "Tea"), (await products.GetAsync("a"))!.Value);
        Assert.Null(await products.GetAsync("none"));
        Assert.Equal([4, 2.5m], (await products.GetManyAsync(["b", "a"])).Items.Select(item => item.Value.UnitPrice));
        JsonPage<Product> first = await products.GetPageAsync(1);
        JsonPage<Product> second = await products.GetPageAsync(5, first.ContinuationToken);
        Assert.Equal(["Tea", "Cake"], first.Items.Concat(second.Items).Select(item => item.Value.Name));
        await Assert.ThrowsAsync<NotSupportedException>(() => products.UpsertAsync("a", new("a", 1, "Tea")));
    }

    [Fact]
    public async Task A_collection_reads_a_store_through_its_cache()
    {
        JsonCollection<Product> owner = new(_store, "catalog/");
        await owner.AddAsync("a", new("a", 1, "Tea"));
        await owner.WithExpiry(TimeSpan.FromDays(1)).AddAsync("b", new("b", 2, "Cake"));
        await using ServiceProvider provider = Build(Settings);
        FederatedReader reader = provider.GetRequiredService<FederatedReader>();
        JsonCollection<Product> catalog = reader.AsCollection<Product>("catalog/");
        Assert.NotNull((await catalog.WithConsistency(ReadConsistency.Linearizable).GetAsync("b"))!.ExpiresAt);

        await Wait.UntilAsync(async () => (await reader.GetAsync("catalog/a")).Coverage[0].Source == "hot");
        Assert.Equal(
            (await owner.GetPageAsync()).Items.Select(item => (item.Value, item.ETag)),
            (await catalog.GetManyAsync(["a", "b"])).Items.Select(item => (item.Value, item.ETag)));
    }

    [Fact]
    public async Task Two_columns_for_one_member_are_an_error_unless_one_has_its_exact_name()
    {
        _own[0].Data["both"] = """{"unit_price": 1, "Unit Price": 2}""";
        _own[0].Data["exact"] = """{"unitPrice": 1, "unit_price": 2}""";
        await using ServiceProvider provider = Build(Settings.Replace(", \"second\"", ""));
        var rows = provider.GetRequiredService<FederatedReader>().AsCollection<Product>("needed/");
        Assert.Equal(1, (await rows.GetAsync("exact"))!.Value.UnitPrice);
        JsonException error = await Assert.ThrowsAsync<JsonException>(() => rows.GetAsync("both"));
        Assert.Contains("Product.UnitPrice", error.Message);
    }

    [Theory]
    [InlineData(HealthStatus.Degraded, "Source 'second'", 1)]
    [InlineData(HealthStatus.Degraded, "Mount 'optional/'", 2)]
    [InlineData(HealthStatus.Unhealthy, "Mount 'needed/'", 0, 1)]
    public async Task The_health_check_names_what_fails(HealthStatus status, string text, params int[] failing)
    {
        await using ServiceProvider provider = Build(Settings);
        HealthCheckService health = provider.GetRequiredService<HealthCheckService>();
        Array.ForEach(failing, index => _own[index].Before = FakeSource.Fail);
        HealthReportEntry entry = (await health.CheckHealthAsync()).Entries["federation"];
        Assert.Equal(status, entry.Status);
        Assert.Contains(text, entry.Description);

        Array.ForEach(_own, source => source.Before = _ => Task.CompletedTask);
        entry = (await health.CheckHealthAsync()).Entries["federation"];
        Assert.True(entry.Status == HealthStatus.Healthy, entry.Description);
    }

    [Theory]
    [InlineData("KeyColumn", "KeyColum", "'Federation:Sources:shop:KeyColum' is unknown")]
    [InlineData("KeyColumn", "Column", "BreakDuration, Path, ")]
    [InlineData("1min", "soon", "'Federation:Sources:main:Timeout' is invalid")]
    [InlineData("sqlite", "oracle", "cache, sqlite, or add it with AddSourceType")]
    [InlineData("\"kv\"", "\"other\"", "'other' is not registered")]
    [InlineData("\"Of\": \"main\"", "\"Of\": \"shop\"", "'shop' is not a source of type cluster")]
    [InlineData("[\"third\"]", "[\"fourth\"]", "'Federation:Mounts:3' is invalid")]
    [InlineData("Required", "Require", "'Federation:Mounts:3:Require' is unknown")]
    public async Task Invalid_configuration_fails_the_start_and_names_the_key(string from, string to, string message)
    {
        await using ServiceProvider provider = Build(Settings.Replace(from, to));
        Task Start() => provider.GetRequiredService<IAsyncStartupValidator>().ValidateAsync();
        Assert.Contains(message, (await Assert.ThrowsAsync<InvalidOperationException>(Start)).Message);
    }

    [Fact]
    public async Task A_collection_outside_every_mount_is_refused()
    {
        await using ServiceProvider provider = Build(Settings.Replace("products/", "goods/"));
        Task Start() => provider.GetRequiredService<IAsyncStartupValidator>().ValidateAsync();
        string message = (await Assert.ThrowsAsync<ArgumentException>(Start)).Message;
        Assert.Contains("prefix 'products/'", message);
        Assert.Contains("'catalog/', 'goods/', 'needed/', 'optional/'", message);

        FederatedReader reader = provider.GetRequiredService<FederatedReader>();
        Assert.Throws<ArgumentException>(() => reader.AsCollection<Product>("good/"));
        Assert.Null(await reader.AsCollection<Product>("goods/inner/").GetAsync("a"));
        Assert.Throws<ArgumentException>("prefix", () => reader.AsCollection<Product>("go"));
        Assert.NotNull(await reader.AsCollection<Product>("go", new() { AllowPrefixOverlap = true }).GetAsync("ods/a"));
    }

    [Fact]
    public async Task An_omitted_key_is_not_absent_in_a_collection_or_a_union()
    {
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("skips", new FakeSource { Distort = page => page with { Omission = "it skips lists" } });
            options.AddSource("plain", new FakeSource());
            options.Mount("m/", "skips").Union = true;
            options.Mount("m/", "plain").Union = true;
        });
        Assert.Equal("it skips lists", (await reader.GetAsync("m/a")).Result.Omission);
        Exception error =
            await Assert.ThrowsAsync<FederatedReadException>(() => reader.AsCollection<Product>("m/").GetAsync("a"));
        Assert.Contains("may exist", error.Message);
        error = await Assert.ThrowsAsync<ReplicationException>(() => reader.AsReader().GetStringAsync("m/a"));
        Assert.Contains("may exist", error.Message);
    }

    [Fact]
    public async Task A_service_logs_a_missing_index_and_waits_for_no_check()
    {
        Findings log = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.AddProvider(log);
        Register(builder.Services, Settings.Replace("\"sku\"", "\"NAME\"")).AddSource("slow", _ => new Unresponsive());
        using IHost host = builder.Build();
        await host.StartAsync();
        await Wait.UntilAsync(() => log.Lines.Count >= 2);
        await host.StopAsync();
        Assert.Collection(
            log.Lines,
            line => Assert.Matches("^Source shop: Every get .*CREATE INDEX", line),
            line => Assert.Matches("^Source shop: Every page .*CREATE INDEX", line));
    }

    private ServiceProvider Build(string json) =>
        Register(new ServiceCollection().AddLogging(), json).Services.BuildServiceProvider();

    private FederationBuilder Register(IServiceCollection services, string json)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(json.Replace("PATH", JsonEncodedText.Encode(_path).Value));
        IConfiguration configuration = new ConfigurationBuilder().AddJsonStream(new MemoryStream(bytes)).Build();
        services.AddKeyedSingleton<IKeyValueStore>("kv", _store);

        // snippet: registration
        FederationBuilder federation = services.AddFederatedReader(configuration.GetSection("Federation"))
            .AddSourceType<SqliteSourceOptions>("sqlite", (_, options) => new SqliteSource(options))
            .AddJsonCollection<Product>("products/")
            .AddHealthCheck();
        // end

        federation.AddSource("first", _ => _own[0]).AddSource("second", _ => _own[1]).AddSource("third", _ => _own[2]);
        return federation;
    }

    private sealed record Product(string Sku, decimal UnitPrice, string Name);

    private sealed class Unresponsive : IFederatedSource
    {
        public SourceCapabilities Capabilities { get; } = new(ScanSupport.None, ReadLevel.Eventual);

        public ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken) =>
            new(new TaskCompletionSource<IReadOnlyList<string>>().Task);

        public ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
            CancellationToken cancellationToken) => throw new NotSupportedException();
    }

    private sealed class Findings : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (logLevel >= LogLevel.Warning)
            {
                Lines.Enqueue(formatter(state, exception));
            }
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Dispose()
        {
            // It owns nothing.
        }
    }
}
