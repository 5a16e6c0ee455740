using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;
using Replication.Hosting;

namespace Replication.Compatibility.Tests;

/// <summary>Opens clusters whose nodes release 0.5 left with different logs.</summary>
[Trait("Size", "Large")]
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

    [Fact]
    public async Task The_catalog_names_the_node_that_has_not_run_and_works_once_it_has()
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation("dead-node-0.3");
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, fixture.ReadManifest<SituationManifest>());
        nodes.Define = definition => definition.Options.ReadTimeout = TimeSpan.FromSeconds(5);
        await nodes.StartAsync(1, 2);
        await Wait.PassesAsync(checks.AssertContentAsync);
        await checks.WriteAsync();

        CatalogException error = await Assert.ThrowsAsync<CatalogException>(() => nodes[1].CreateStoreAsync("new"));
        Assert.Equal(CatalogError.MembersNotReady, error.Error);
        Assert.Contains("node 3", error.Message, StringComparison.Ordinal);

        await nodes.StartAsync(3);
        await checks.PassGateAsync();
        await nodes[1].CreateStoreAsync("new");
    }

    [Theory]
    [InlineData("dead-node-0.3")]
    [InlineData("no-revisions")]
    public async Task The_only_survivor_keeps_the_content_after_a_quorum_recovery(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        var manifest = fixture.ReadManifest<SituationManifest>();
        Parts kept = SituationData.PartsOf(manifest.Level) & ~Parts.Cursors;

        QuorumRecovery.Execute(nodes.FilesOf(1), nodes.Id, "test");

        await nodes.StartAsync(1);
        await NewestLevel.WaitAsync(nodes.Hosts);
        Assert.Equal(ReplicaContent.Only(manifest.Content, kept), await ReplicaContent.ReadAsync(nodes[1], kept));
        await new SituationChecks(nodes, manifest).AssertRestartKeepsWritesAsync();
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
