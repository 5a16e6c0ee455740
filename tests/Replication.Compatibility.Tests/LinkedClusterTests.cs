using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;

namespace Replication.Compatibility.Tests;

/// <summary>Opens two clusters that release 0.5 left with single links, an active-active link and a standby.</summary>
[Trait("Size", "Large")]
public sealed class LinkedClusterTests
{
    [Theory]
    [InlineData("standby")]
    [InlineData("links-0.4")]
    [InlineData("links-0.2")]
    public async Task Both_clusters_keep_their_content_and_roles_and_can_switch_over(string name)
    {
        using ReleasedFixture fixture = ReleasedFixture.Situation(name);
        var manifest = fixture.ReadManifest<SituationManifest>();
        await using FixturePair clusters = await FixturePair.ReserveAsync(fixture.PathOf(""), minute: 10);
        SituationChecks checks = new(clusters.East, manifest);

        // The west starts alone, so it cannot copy what it has lost.
        await clusters.West.StartAsync(1, 2, 3);
        await Assert.AllAsync(clusters.West.Hosts, async host =>
            Assert.Equal(manifest.Copy, await ReplicaContent.ReadAsync(host, FixturePair.Copied)));
        await clusters.East.StartAsync(1, 2, 3);
        await checks.AssertContentAsync();
        Assert.Equal(manifest.Links, await clusters.ReadLinksAsync(manifest.Level));

        await checks.WriteAsync();
        await checks.PassGateAsync();
        await NewestLevel.WaitAsync(clusters.West.Hosts);
        await clusters.WaitForCopiesAsync();
        await (name == "standby"
            ? (Task)clusters.West[1].Standby.SwitchoverAsync()
            : clusters.West[1].Links("kv").SwitchoverAsync(FixturePair.Link));
        await clusters.West[1].OpenStore("kv").PutAsync("moved", "west");
        await clusters.West[1].OpenStore(SituationData.SharedStore).IncrementAsync("counters/all");
        await Wait.UntilAsync(async () => await ReadAsync("kv", "moved") == "west");
        await Wait.UntilAsync(async () => await ReadAsync(SituationData.SharedStore, "counters/all") == "107");

        async Task<string?> ReadAsync(string store, string key) =>
            await clusters.East[1].OpenStore(store).GetStringAsync(key, ReadConsistency.ConsistentPrefix);
    }
}
