using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Situations;

namespace Replication.Compatibility.Tests;

/// <summary>Opens clusters whose nodes release 0.5 left with different logs.</summary>
public sealed class InterruptedClusterTests
{
    [Theory]
    [InlineData("dead-node")]
    [InlineData("dead-node-0.3")]
    public async Task Two_nodes_keep_the_content_and_pass_the_gate_once_the_dead_one_is_removed(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, fixture.ReadManifest<SituationManifest>());
        await nodes.StartAsync(1, 2);
        await checks.AssertContentAsync();
        await checks.WriteAsync();

        Assert.True(await nodes[1].Cluster.RemoveNodeAsync(new(3)).WaitAsync(FixtureNodes.Patience));

        await checks.PassGateAsync();
        await checks.AssertRestartKeepsWritesAsync();
    }

    // Only node 3 can lead at first, so the uncommitted entries of both other nodes are replaced.
    [Theory]
    [InlineData("tails")]
    [InlineData("tails-0.2")]
    public async Task Nodes_with_differing_tails_agree_on_the_committed_content(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, fixture.ReadManifest<SituationManifest>());
        await nodes.StartAsync(1, 3);
        await checks.AssertContentAsync();
        await checks.WriteAsync();

        await nodes.StartAsync(2);

        await checks.PassGateAsync();
        await checks.AssertRestartKeepsWritesAsync();
    }
}
