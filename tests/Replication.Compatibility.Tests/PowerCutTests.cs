using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;
using Replication.Faster.Tests.Compatibility;
using Replication.Testing.Tests.Conformance.Storage;

namespace Replication.Compatibility.Tests;

/// <summary>Cuts the power while clusters with a catalog go to the newest level.</summary>
[Trait("Size", "Large")]
public sealed class PowerCutTests(ITestOutputHelper output)
{
    public static TheoryData<string> Situations => PowerCuts.AreAll
        ? ["own-level", "held-0.4", "held-0.3", "held-0.2", "no-revisions", "custom-engine", "dead-node-0.3"]
        : ["held-0.3"];

    [Theory]
    [MemberData(nameof(Situations))]
    public async Task A_power_cut_on_the_way_up_loses_nothing(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        var manifest = fixture.ReadManifest<SituationManifest>();
        PowerCuts cuts = new("kv", async (disks, use) =>
        {
            await using FixtureNodes nodes = new(fixture.PathOf("cluster"), minute: 10) { Disks = disks };
            nodes.Engines = name == "custom-engine" ? new SortedEngineFactory() : nodes.Engines;
            await nodes.StartAsync(1, 2, 3);

            await use([nodes[1], nodes[2], nodes[3]]);

            await Assert.AllAsync(nodes.Hosts, async host =>
            {
                List<string> content = await ReplicaContent.ReadAsync(host, SituationData.PartsOf(manifest.Level));
                content.RemoveAll(line => line.Contains(PowerCuts.Prefix, StringComparison.Ordinal));
                Assert.Equal(manifest.Content, content);
                Assert.Equal(manifest.Resumed, await SituationData.ResumeAsync(host, manifest.Tokens));
            });
        });

        output.WriteLine(await cuts.AssertNothingLostAsync(fixture.PathOf("cluster")));
    }
}
