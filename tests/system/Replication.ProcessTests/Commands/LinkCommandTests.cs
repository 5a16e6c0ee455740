using System.Text.Json.Nodes;
using KvProcesses.Processes;

namespace Replication.ProcessTests.Commands;

public sealed class LinkCommandTests : ToolTestBase
{
    [Fact]
    public async Task A_failover_over_tls_needs_confirmation_and_its_lost_write_is_imported()
    {
        string[] addresses = [.. FreePorts.Take(2).Select(port => $"127.0.0.1:{port}")];
        await SucceedAsync("certs", "--output", PathOf("east"), "--nodes", "1");
        await SucceedAsync("certs", "--output", PathOf("west"), "--nodes", "1", "--ca", PathOf("east"));
        await StartNodeAsync("east", addresses[0]);
        await StartNodeAsync("west", addresses[1]);
        string[] east = ["--endpoints", addresses[0], "--timeout", "1min", .. Identity("east", "operator")];
        string[] west = ["--endpoints", addresses[1], "--timeout", "1min", .. Identity("west", "operator")];

        await SucceedAsync(["link", "create", "dr", "--source", addresses[0], .. west]);
        string[] moved = ["dr", "--source", addresses[0].Replace("127.0.0.1", "localhost", StringComparison.Ordinal)];
        await FailAsync(9, "link update", ["link", "create", .. moved, .. west]);
        Assert.Matches("updated", await SucceedAsync(["link", "update", .. moved, .. west]));
        Assert.Matches("^Nothing changed", await SucceedAsync(["link", "failback", "dr", "--yes", .. west]));
        await SucceedAsync(["put", "kept", "1", "--durability", "geo:dr", .. east]);
        Assert.Matches("^Nothing changed", await SucceedAsync(["link", "switchover", "dr", .. east]));
        await SucceedAsync(["link", "pause", "dr", .. west]);
        ProgramResult refused = await RunAsync(["link", "failover", "dr", .. west]);
        Assert.Equal(2, refused.ExitCode);
        Assert.Matches("(?s)standby.*Current RPO: .*Add --yes", refused.Error);
        await SucceedAsync(["put", "lost", "2", "--ttl", "1h", .. east]);

        JsonNode promotion = await JsonAsync(["link", "failover", "dr", "--yes", .. west]);
        Assert.Equal((2, true), ((int)promotion["epoch"]!, (bool)promotion["changed"]!));
        Assert.Matches("report 1 .* 1 lost change", await SucceedAsync(["link", "failback", "dr", "--yes", .. east]));
        string[] export = ["link", "divergence", "1", "--delete", "--yes", .. east, "--export"];
        await FailAsync(2, "already exists", [.. export, PathOf("east/cluster-id")]);
        await SucceedAsync([.. export, PathOf("lost.jsonl")]);

        JsonNode change = JsonNode.Parse(Assert.Single(await File.ReadAllLinesAsync(PathOf("lost.jsonl"))))!;
        Assert.Equal("put lost 2", $"{change["type"]} {change["key"]} {change["value"]}");
        JsonNode status = await JsonAsync(["link", "status", .. east]);
        Assert.Equal("standby primary []", $"{status["role"]} {status["links"]![0]!["peerRole"]} {status["reports"]}");

        string[] import = ["import", PathOf("lost.jsonl"), .. west];
        Assert.Matches("^Items to bring back: 1", await SucceedAsync([.. import, "--dry-run"]));
        Assert.Matches("^Items brought back: 1", await SucceedAsync(import));
        Assert.Matches("1 by an earlier run", await SucceedAsync(import));
        Assert.Equal("2", (await SucceedAsync(["get", "lost", .. west])).Trim());
        Assert.InRange((DateTime)change["expiresAt"]!, DateTime.UtcNow, DateTime.UtcNow.AddHours(1));

        // Release 0.4 exported these fields.
        await File.WriteAllTextAsync(PathOf("lost.jsonl"), $$"""
            {"report":1,"revision":{{change["revision"]}},"timestamp":"1","type":"put","key":"lost","value":"3"}
            """);
        await FailAsync(9, "--allow-unproven", import);
        ProgramResult skipped = await RunAsync([.. import, "--allow-unproven"]);
        Assert.Equal(13, skipped.ExitCode);
        Assert.Matches(@"^Items brought back: 0\.\s+Items that need a decision: 1\.", skipped.Output);
        JsonNode item = JsonNode.Parse(await File.ReadAllTextAsync(PathOf("decisions-lost.jsonl")))!;
        Assert.Equal("changed lost 3 2", $"{item["reason"]} {item["key"]} {item["lost"]} {item["current"]}");
        await FailAsync(2, "other content", [.. import, "--decisions", PathOf("lost.jsonl")]);
    }

    [Fact]
    public Task Two_development_clusters_fail_over_to_an_epoch() => WithDevAsync(["--nodes", "1"], async () =>
    {
        string source = Connection[1];
        await WithDevAsync(["--nodes", "1"], async () =>
        {
            await SucceedAsync("link", "create", "dr", "--source", source);
            await ForAsync(
                () => SucceedAsync("link", "status"), status => !status.Contains("copying", StringComparison.Ordinal));
            string[] failover = ["link", "failover", "dr", "--yes", "--epoch"];

            Assert.Matches("^This .* link epoch 2,.* tokens have epoch 20 ", await SucceedAsync([.. failover, "20"]));
            Assert.Matches("^Only the fencing epoch .* have epoch 30 ", await SucceedAsync([.. failover, "30"]));
            JsonNode again = await JsonAsync([.. failover, "25"]);
            Assert.Equal(
                "2 false 30 false",
                $"{again["epoch"]} {again["changed"]} {again["fencingEpoch"]} {again["fencingEpochRaised"]}");
        });
    });

    [Fact]
    [Trait("Size", "Full")]
    public Task A_partitioned_store_fails_over_and_back_under_one_name() => WithDevAsync(["--nodes", "1"], async () =>
    {
        string[] east = Connection;
        string[] store = ["--store", "orders"];
        await SucceedAsync("store", "create", "orders", "--partitions", "2");
        await WithDevAsync(["--nodes", "1"], async () =>
        {
            string[] west = Connection;
            await SucceedAsync("store", "create", "orders", "--partitions", "2");
            await SucceedAsync(["link", "create", "dr", "--source", east[1], .. store]);
            await ForAsync(
                () => SucceedAsync(["link", "status", .. store]),
                status => !status.Contains("copying", StringComparison.Ordinal));

            int paused = Replication.PartitionKey.PartitionOf("lost", 2);
            await SucceedAsync(["link", "pause", "dr", "--partition", $"{paused}", .. store]);
            ProgramResult partial = await RunAsync(["link", "switchover", "dr", .. store]);
            Assert.Equal(9, partial.ExitCode);
            Assert.Matches($"Partition {paused}: failed.*paused", partial.Output);
            Connection = east;
            await SucceedAsync(["put", "lost", "1", .. store]);
            Connection = west;
            Assert.Matches($"{paused}: primary", await SucceedAsync(["link", "failover", "dr", "--yes", .. store]));

            Connection = east;
            Assert.Matches("1 lost change", await SucceedAsync(["link", "failback", "dr", "--yes", .. store]));
            await SucceedAsync(["link", "divergence", "--export", PathOf("lost.jsonl"), .. store]);
            JsonNode change = JsonNode.Parse(await File.ReadAllTextAsync(PathOf("lost.jsonl")))!;
            Assert.Equal($"{paused} lost", $"{change["partition"]} {change["key"]}");
            Connection = west;
            Assert.Matches("^Items brought back: 1", await SucceedAsync(["import", PathOf("lost.jsonl"), .. store]));
        });
    });

    private string[] Identity(string site, string name) =>
    [
        "--authority", PathOf($"{site}/ca.pem"), "--certificate", PathOf($"{site}/{name}.pem"),
        "--certificate-key", PathOf($"{site}/{name}.key"),
    ];

    private async Task StartNodeAsync(string site, string address)
    {
        string cluster = (await File.ReadAllTextAsync(PathOf($"{site}/cluster-id"))).Trim();
        string[] node = ["--node-id", "1", "--cluster-id", cluster, "--data-directory", PathOf($"{site}/data"),
            .. Identity(site, "node1")];
        await SucceedAsync(["init", "--member", $"1={address}", .. node]);
        await NextLineAsync(Start(
            ["run", "--connect-timeout", "30s", "--write-timeout", "1min", "--require-client-certificate", "true",
                .. node]));
    }
}
