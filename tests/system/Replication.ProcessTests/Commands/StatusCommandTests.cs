using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class StatusCommandTests : ToolTestBase
{
    [Fact]
    public async Task Status_shows_learners_and_the_size_of_the_current_data_also_after_a_restart()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync("--checkpoint-log-bytes", "64KiB");
        await cluster.PutAsync("a", new('x', 1023));
        await cluster.PutAsync("b", new('x', 200_000));
        await cluster.PutAsync("b", new('x', 1023));
        Connection = ["--endpoints", cluster.Addresses[1].Authority];
        await SucceedAsync("members", "--learner", $"3={cluster.Addresses[3].Authority}");
        await cluster.KillAsync([3]);
        await cluster.StartAsync(3);

        await Wait.UntilAsync("every node reports both keys", async () =>
        {
            JsonNode?[] groups = [.. Lines((await RunAsync("status", "--json")).Output)
                .SelectMany(line => JsonNode.Parse(line)!["groups"]!.AsArray())];
            return groups is [_, _, { } third] && (string?)third["role"] == "learner"
                && groups.All(group => (int?)group!["keyCount"] == 2 && (int?)group["dataBytes"] == 2048);
        });

        Assert.Matches(@"(?m)^ *3 .* learner .* 2 +2 KiB", (await RunAsync("status")).Output);
    }

    [Fact]
    public async Task Status_names_a_missing_file_until_the_node_has_written_it_again()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync("--scrub-interval", "1s");
        Connection = ["--endpoints", cluster.Addresses[1].Authority];
        string path = Path.Combine(cluster.DataDirectory(3), "identity");

        // A single loss could be repaired before the tool has started.
        await using (new Timer(_ => File.Delete(path), null, 0, 100))
        {
            await Wait.UntilAsync("status names the file", async () =>
                await RunAsync("status") is { ExitCode: 9 } result
                && result.Error.Contains("'identity' of node 3 is damaged", StringComparison.Ordinal));
        }

        await Wait.UntilAsync(
            "the file is back", async () => File.Exists(path) && (await RunAsync("status")).ExitCode == 0);
    }

    [Fact]
    public async Task Behind_a_load_balancer_status_tells_unchecked_partitions_from_unavailable_ones()
    {
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(new());
        string shared = $"localhost:{cluster.Addresses[1].Port}";
        await Task.WhenAll(cluster.NodeIds.Select(id => cluster.StartAsync(
            id, launch => launch with
            {
                Options = [.. launch.Options, "--advertise", $"1={shared},2={shared},3={shared}"],
            })));
        Connection = ["--endpoints", shared];
        await Wait.UntilAsync("the store exists", async () =>
            (await RunAsync("store", "create", "orders", "--partitions", "3", "--replicas", "1")).ExitCode == 0);

        await UntilAsync(@"(?s)not checked.*orders +3 +1 \(2 not checked\)(?!.*No leader).*Node 3 was not checked");
        await cluster.KillAsync([3]);
        await UntilAsync(@"(?s)orders +3 +1 \(1 not checked\).*do not hear from node 3.*No leader of orders");

        Task UntilAsync(string pattern) => Wait.UntilAsync(pattern, async () =>
            await RunAsync("status") is { ExitCode: 9 } result && Regex.IsMatch(result.Output + result.Error, pattern));
    }
}
