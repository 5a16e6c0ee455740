using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;
using Replication.Testing.Tests.Conformance.Storage;

namespace Replication.Compatibility.Tests;

/// <summary>Opens clusters that release 0.5 ran at each level.</summary>
[Trait("Size", "Large")]
public sealed class HeldClusterTests
{
    [Theory]
    [InlineData("own-level")]
    [InlineData("held-0.4")]
    [InlineData("held-0.3")]
    [InlineData("held-0.2")]
    [InlineData("no-revisions")]
    public async Task A_cluster_keeps_its_content_and_passes_the_gate(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, fixture.ReadManifest<SituationManifest>());
        await nodes.StartAsync(1, 2, 3);

        await checks.AssertContentAsync();
        await checks.WriteAsync();
        await checks.PassGateAsync();
        await checks.AssertRestartKeepsWritesAsync();
    }

    [Fact]
    public async Task A_cluster_with_a_custom_engine_keeps_its_content()
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation("custom-engine");
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, fixture.ReadManifest<SituationManifest>());
        nodes.Engines = new SortedEngineFactory();
        await nodes.StartAsync(1, 2, 3);

        await checks.AssertContentAsync();
        await checks.PassGateAsync();
        await checks.AssertRestartKeepsWritesAsync(level: 1);
    }

    [Theory]
    [InlineData("held-0.4")]
    [InlineData("held-0.3")]
    [InlineData("held-0.2")]
    [InlineData("no-revisions")]
    [InlineData("nameless-dormant")]
    public async Task HoldUpgrade_fails_the_start_below_the_level_of_0_5_and_modifies_no_file(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        nodes.Define = definition => definition.Options.HoldUpgrade = true;
        string[] before = fixture.HashFiles();

        Exception error = await Assert.ThrowsAsync<DataDirectoryException>(() => nodes.StartAsync(1));

        Assert.Matches("without HoldUpgrade", error.Message);
        Assert.Equal(before, fixture.HashFiles());
    }

    [Fact]
    public async Task A_dormant_log_without_a_name_is_whole_once_it_is_defined_again()
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation("nameless-dormant");
        var manifest = fixture.ReadManifest<SituationManifest>();
        await using FixtureNodes nodes = fixture.Nodes("cluster");
        SituationChecks checks = new(nodes, manifest);
        await nodes.StartAsync(1, 2, 3);
        await checks.AssertContentAsync();
        await checks.WriteAsync();

        nodes.Define = definition => definition.ReplicatedLogs.Add(SituationData.DormantLog);
        await nodes.RestartAsync(1, 2, 3);

        await Assert.AllAsync(nodes.Hosts, async host => Assert.Equal(
            manifest.Dormant,
            (await ReplicaContent.ReadAsync(host, SituationData.PartsOf(manifest.Level)))
                .Where(line => line.Split(' ')[1] == SituationData.DormantLog)));
        await checks.WriteAsync();
        await checks.PassGateAsync();
    }
}
