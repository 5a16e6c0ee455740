using KvProcesses.Processes;
using Replication.Hosting;
using Replication.ProcessTests.Support;
using Replication.Raft.Primitives;

namespace Replication.ProcessTests.Nodes;

/// <summary>What the command <c>members</c> refuses, with which exit code and words.</summary>
[Trait("Size", "Full")]
public sealed class MembersCommandTests
{
    [Fact]
    public async Task What_can_not_be_is_refused_with_a_reason_and_changes_nothing()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        string before = (await NewNode.MembersAsync(cluster)).Output;

        await IsRefusedAsync(cluster, 2, "There is no group 'nowhere'", "--groups", "nowhere");
        await IsRefusedAsync(cluster, 2, "would remove every member", "--remove", "1,2,3");
        await IsRefusedAsync(cluster, 2, "Node 4 can't be", "--add", "4=http://127.0.0.1:1", "--remove", "4");
        await IsRefusedAsync(cluster, 2, "https://127.0.0.1:1", "--add", "4=https://127.0.0.1:1");

        // One that is no member is gone already.
        ProgramResult unknown = await NewNode.MembersAsync(cluster, "--remove", "9");
        Assert.Equal((0, before), (unknown.ExitCode, unknown.Output));
    }

    [Fact]
    public async Task A_new_node_that_does_not_run_gets_no_vote_and_can_be_taken_out_again()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();

        await IsRefusedAsync(
            cluster, 9, "its members are now (1 2 3 4:Learner)", "--add", "4=http://127.0.0.1:1",
            "--change-timeout", "5s");

        Assert.Equal(0, (await NewNode.MembersAsync(cluster, "--remove", "4")).ExitCode);
    }

    [Fact]
    public async Task Members_are_ranked_by_the_priorities_of_their_regions()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        string[] add = ["--add", $"2={cluster.Addresses[2].GetLeftPart(UriPartial.Authority)},5,region=north"];

        await IsRefusedAsync(cluster, 2, "which has no priority", [.. add, "--region-priorities", "south=1"]);
        ProgramResult ranked = await NewNode.MembersAsync(cluster, [.. add, "--region-priorities", "north=2,south=1"]);

        Assert.Contains("\"priority\":2005,\"region\":\"north\"", ranked.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Founders_are_ranked_too()
    {
        using TemporaryDirectory directory = new("replication-regions");
        Guid cluster = Guid.NewGuid();

        ProgramResult result = await RunAsync(
            "init", "--node-id", "1", "--cluster-id", $"{cluster}", "--data-directory", directory.Path,
            "--member", "1=http://127.0.0.1:1,region=south", "--region-priorities", "north=2,south=1");

        Assert.True(result.ExitCode == 0, result.Error);
        using DataDirectory made = DataDirectory.Open(new PhysicalFileSystem(directory.Path), cluster, new NodeId(1));
        Assert.Equal(1_001, Assert.Single(made.Members).Priority);
    }

    [Fact]
    public async Task A_cluster_that_can_not_be_asked_is_told_from_a_missing_option()
    {
        ProgramResult nobody = await RunAsync("members", "--endpoints", $"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        Assert.Equal(9, nobody.ExitCode);
        Assert.Contains("No node could answer", nobody.Error, StringComparison.Ordinal);

        ProgramResult nowhere = await RunAsync("members", "--remove", "3");
        Assert.Equal(2, nowhere.ExitCode);
        Assert.Contains("--endpoints is missing", nowhere.Error, StringComparison.Ordinal);
    }

    private static async Task IsRefusedAsync(NodeCluster cluster, int code, string words, params string[] options)
    {
        ProgramResult result = await NewNode.MembersAsync(cluster, options);
        Assert.True(result.ExitCode == code, $"{result.ExitCode}: {result.Error}");
        Assert.Contains(words, result.Error, StringComparison.Ordinal);
        Assert.Empty(result.Output);
    }

    private static Task<ProgramResult> RunAsync(params string[] arguments) =>
        KvNodeProgram.RunAsync([.. arguments], Wait.Patience);
}
