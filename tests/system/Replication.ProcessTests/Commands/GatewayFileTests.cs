using Replication.Access;
using Replication.Cli.Gateway;
using Replication.Federation;
using Replication.Federation.Redis;

namespace Replication.ProcessTests.Commands;

public sealed class GatewayFileTests : ToolTestBase
{
    // Loading a file opens no connection.
    private const string Valid = """
        version: 1
        region: ${REGION}
        hedgeBudget: 2%
        sources:
          hot: {type: cache, of: eu, maxBytes: 1MiB}
          eu:
            type: cluster
            endpoints: [{env: ENDPOINT}]
            timeout: 500ms
          old: {type: sqlite, path: old.db, table: t, keyColumn: id, keyType: integer}
          pg: {type: postgresql, connectionString: {env: PG}, table: t, keyColumn: id}
          carts: {type: redis, connectionString: {env: ENDPOINT}, maxScanKeys: 100}
        mounts:
          - prefix: a/
            sources: [hot, eu]
            consistency: bounded:2s,prefix
          - {prefix: b/, sources: old, required: false, placement: [eu]}
        """;

    private static readonly Dictionary<string, string> Variables =
        new() { ["REGION"] = "eu", ["ENDPOINT"] = "127.0.0.1:7001", ["PG"] = "Host=127.0.0.1;Password=hunter2" };

    [Fact]
    public void Values_come_from_the_document_the_environment_and_files()
    {
        File.WriteAllText(PathOf("name"), "orders\r\n");
        using GatewayFile file = Parse(
            Valid.Replace("1MiB", "1MiB, bypassOwnerPolicy: true") + "\nstore: {file: name}\npolicy: p.yaml");
        Assert.True(file.Federation is { Region: "eu", Store: "orders", HedgeBudget: 0.02 });
        Assert.Equal(PathOf("p.yaml"), file.Settings.Network.Access.PolicyFile);
    }

    [Theory]
    [InlineData("version: 1", "version: 2", 1, "reads version 1")]
    [InlineData("${REGION}", "${NOWHERE}", 2, "'NOWHERE' is not set")]
    [InlineData("version: 1", "policy: p.yaml", 5, "bypassOwnerPolicy")]
    [InlineData("2%", "2", 3, "from 0 to 1")]
    [InlineData("of: eu", "of: old", 5, "not a source of type cluster")]
    [InlineData("type: cluster", "type: mysql", 7, "Unknown source type 'mysql'")]
    [InlineData("500ms", "500", 9, "no unit")]
    [InlineData("timeout", "timout", 9, "Unknown key 'timout'")]
    [InlineData("{env: PG}", "{file: no-such-secret}", 11, "no-such-secret")]
    [InlineData("of: eu", "of: eu, prefix: x", 14, "must equal the source prefix")]
    [InlineData("[hot, eu]", "[hot, us]", 15, "unknown source 'us'")]
    [InlineData("bounded:2s", "strong", 16, "not a consistency level")]
    [InlineData("b/", "a/", 17, "mounted twice")]
    [InlineData("prefix: a/", "prefix: a/*", 14, "remove the '*'")]
    [InlineData("prefix: a/", "prefix: a/, c/", 14, "several items")]
    [InlineData("required: false", "sourcePrefix: b/*", 17, "remove the '*'")]
    [InlineData("maxScanKeys: 100", "keyPrefix: 'cart:*'", 12, "remove the '*'")]
    [InlineData("[eu]", "[eu us]", 17, "several items")]
    [InlineData("[eu]", "[]", 17, "list is empty")]
    [InlineData("placement", "egress", 17, "policy: FILE")]
    public void An_error_names_its_line(string right, string wrong, int line, string message)
    {
        YamlFileException error = Assert.Throws<YamlFileException>(() => Parse(Valid.Replace(right, wrong)));
        Assert.Contains($"g.yaml:{line}: ", error.Message);
        Assert.Contains(message, error.Message);
    }

    [Fact]
    public async Task A_doubtful_prefix_and_a_denial_outside_every_mount_get_warnings()
    {
        using GatewayFile file = Parse(Valid.Replace("b/", "b c/"));
        await using AccessController access = new(AccessPolicy.Parse(
            "version: 1\nrules: {principals: '*', stores: kv, prefixes: [a/pay/, pay/], deny: read}"));
        file.Federation.Access = access;

        Assert.Collection(
            StartupChecks.WarningsOf(file),
            warning => Assert.Contains("g.yaml:17: 'b c/'", warning),
            warning => Assert.StartsWith("policy:2: The rule restricts prefix 'pay/'", warning));
    }

    [Fact]
    public async Task A_scan_of_Redis_names_the_options_that_it_needs()
    {
        await using FederatedReader reader = new(options =>
        {
            options.AddSource("carts", new RedisSource(new() { ConnectionString = Variables["ENDPOINT"] }));
            options.Mount("b/", "carts");
        });
        Exception error = await Assert.ThrowsAsync<FederatedReadException>(
            async () => await reader.ScanPageAsync(new(KeyRange.Prefix("b/"))));
        Assert.Contains("Index or MaxScanKeys", error.Message);
    }

    [Fact]
    public void A_mutated_file_loads_or_names_a_line_and_never_shows_a_secret()
    {
        string[] pieces = ["", " ", "\n", ":", "[", "]", "{", "}", "\"", "-", "#", ",", "*", "&", "é", "9999999999"];
        int loaded = 0;
        for (int seed = 0; seed < 300; seed++)
        {
            Random random = new(seed);
            int at = random.Next(Valid.Length - 8);
            string text = Valid[..at] + pieces[random.Next(pieces.Length)] + Valid[(at + random.Next(8))..];
            Exception? error = Record.Exception(() => Parse(text).Dispose());
            Assert.True(error is null or YamlFileException { Line: >= 1 and <= 19 }, $"Seed {seed}: {error}");
            Assert.DoesNotContain("hunter2", $"{error}");
            loaded += error is null ? 1 : 0;
        }

        Assert.InRange(loaded, 1, 299);
    }

    private GatewayFile Parse(string text)
    {
        string path = PathOf($"{Guid.NewGuid():N}-g.yaml");
        File.WriteAllText(path, text);
        return new(path, name => Variables.GetValueOrDefault(name), new(), _ => false);
    }
}
