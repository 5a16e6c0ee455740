using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;

namespace Replication.Compatibility.Tests;

/// <summary>The checks of a cluster that release 0.5 left in some situation.</summary>
internal sealed class SituationChecks(FixtureNodes nodes, SituationManifest manifest)
{
    private readonly Parts _parts = SituationData.PartsOf(manifest.Level);
    private List<string> _expected = manifest.Content;
    private int _round = SituationData.Rounds;

    /// <summary>Compares the content of every running node, and uses the saved tokens.</summary>
    public Task AssertContentAsync() => Assert.AllAsync(nodes.Hosts, async host =>
    {
        Assert.Equal(_expected, await ReplicaContent.ReadAsync(host, _parts));
        Assert.Equal(manifest.Resumed, await SituationData.ResumeAsync(host, manifest.Tokens));
    });

    /// <summary>Writes what the fixture's level has.</summary>
    public async Task WriteAsync()
    {
        await WriteAsync(manifest.Level);
        _expected = await ReplicaContent.ReadAsync(nodes[1], _parts);
    }

    /// <summary>Waits until the cluster has the newest level, and checks that this has changed nothing.</summary>
    public async Task PassGateAsync()
    {
        await NewestLevel.WaitAsync(nodes.Hosts);
        await AssertContentAsync();
    }

    /// <summary>Writes what a level has, and checks that every node has it after a restart.</summary>
    public async Task AssertRestartKeepsWritesAsync(int level = 5)
    {
        await WriteAsync(level);

        // Keys from before revisions have no history.
        Parts parts = SituationData.PartsOf(level) & ~(manifest.Level == 1 ? Parts.History : 0);
        List<string> written = await ReplicaContent.ReadAsync(nodes[1], parts);
        await nodes.RestartAsync([.. nodes.Hosts.Select(host => host.NodeId.Value)]);
        await Assert.AllAsync(
            nodes.Hosts, async host => Assert.Equal(written, await ReplicaContent.ReadAsync(host, parts)));
    }

    private async Task WriteAsync(int level)
    {
        List<string> before = await ReplicaContent.ReadAsync(nodes[1], Parts.Values);
        await SituationData.WriteAsync(nodes[1], level, ++_round);
        IEnumerable<string> added = (await ReplicaContent.ReadAsync(nodes[1], Parts.Values)).Except(before);
        Assert.Equal(nodes[1].Groups.Order(), added.Select(line => line.Split(' ')[1]).Distinct().Order());
    }
}
