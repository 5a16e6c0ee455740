using System.Text.Json.Nodes;
using Replication.SystemTests.Databases;

namespace Replication.SystemTests.Samples;

[Collection(nameof(PostgreSqlServer))]
public sealed class FederationSampleTests(PostgreSqlServer postgres)
{
    [Fact]
    public async Task The_sample_runs_alone_and_with_both_servers_and_notices_a_wrong_value()
    {
        ToolResult compose = await Tool.RunAsync("docker-compose",
            ["--file", $"{Tool.RepositoryRoot}/samples/Federation/compose.yaml", "config", "--format", "json"]);
        compose.AssertSuccess();
        JsonNode service = JsonNode.Parse(compose.Output)!["services"]!["sample"]!;
        Assert.True(File.Exists($"{service["build"]!["context"]}/{service["build"]!["dockerfile"]}"));

        // The Compose file's variables, with the addresses of local servers.
        await using RedisServer redis = new();
        await redis.StartAsync();
        string[] variables =
        [
            .. service["environment"]!.AsObject().Select(variable => $"{variable.Key}={variable.Value}"
                .Replace("Host=postgresql", $"Host=127.0.0.1;Port={postgres.Port}")
                .Replace("redis:6379", redis.ConnectionString)),
        ];
        Assert.All(variables, variable => Assert.Contains("127.0.0.1", variable));

        ToolResult[] runs = await Task.WhenAll(RunAsync([]), RunAsync(variables));
        Assert.All(runs, run => run.AssertSuccess());
        Assert.All(runs, run => Assert.Matches("orders/us/.*: (Missing|TimedOut)", run.Output));
        Assert.Contains("customers/10 = Grace", runs[1].Output);
        Assert.Contains("stock/tea = 120", runs[1].Output);

        await postgres.ExecuteAsync("UPDATE federation_sample SET name = 'wrong'");
        ToolResult wrong = await RunAsync(variables);
        Assert.Equal(1, wrong.ExitCode);
        Assert.Contains("customers/9 = wrong", wrong.Error);
    }

    private static Task<ToolResult> RunAsync(string[] variables) => Tool.RunAsync("env",
    [
        "FEDERATION_POSTGRESQL=", "FEDERATION_REDIS=", .. variables,
        "dotnet", Path.Combine(AppContext.BaseDirectory, "Federation.dll"),
    ]);
}
