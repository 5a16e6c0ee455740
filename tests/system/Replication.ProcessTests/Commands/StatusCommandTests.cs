using System.Text.Json.Nodes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class StatusCommandTests : ToolTestBase
{
    [Fact]
    public async Task Status_shows_learners_and_the_size_of_the_current_data_also_after_a_restart()
    {
        await using TestCluster cluster = await TestCluster.StartAsync("--checkpoint-log-bytes", "64KiB");
        await cluster.PutAsync("a", new('x', 1023));
        await cluster.PutAsync("b", new('x', 200_000));
        await cluster.PutAsync("b", new('x', 1023));
        Connection = ["--endpoints", cluster.Nodes.Addresses[1].Authority];
        await SucceedAsync("members", "--learner", $"3={cluster.Nodes.Addresses[3].Authority}");
        await cluster.Nodes.KillAsync([3]);
        await cluster.Nodes.StartAsync(3);

        await TestCluster.EventuallyAsync("every node reports both keys", async () =>
        {
            JsonNode?[] groups = [.. Lines((await RunAsync("status", "--json")).Output)
                .SelectMany(line => JsonNode.Parse(line)!["groups"]!.AsArray())];
            return groups is [_, _, { } third] && (string?)third["role"] == "learner"
                && groups.All(group => (int?)group!["keyCount"] == 2 && (int?)group["dataBytes"] == 2048);
        });

        Assert.Matches(@"(?m)^ *3 .* learner .* 2 +2 KiB", (await RunAsync("status")).Output);
    }
}
