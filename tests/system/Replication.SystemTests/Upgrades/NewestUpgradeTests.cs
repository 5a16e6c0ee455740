using KvProcesses.Processes;

namespace Replication.SystemTests.Upgrades;

/// <summary>The upgrade that CI runs.</summary>
[Collection(nameof(UpgradeTestBase))]
public sealed class NewestUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(output)
{
    [Fact]
    public async Task Nothing_is_lost_in_a_rolling_upgrade_and_the_rollback_of_a_node()
    {
        await Cluster.Nodes.StartAllAsync();
        await WaitForRecordAsync();
        Task<List<string>> inserts = StartLoad();

        await StopAsync(1);
        await StartAsync(1, Current, Hold);
        await Cluster.KillAsync(2);
        await StartAsync(2, Current, Hold);
        await RestartAsync(3, Current);

        // The release opens this build's directory and takes its snapshot. Then every commit needs both.
        await RestartAsync(1, Released, needsSnapshot: true);
        await StopAsync(3);
        await Cluster.MoreWritesAsync(200);
        await StartAsync(3, Current);

        // Without a hold, the last upgraded node opens the gate.
        await RestartAsync(2, Current);
        await RestartAsync(1, Current);
        await PassGateAsync();
        await StopAsync(3);
        NodeStartException error = await Assert.ThrowsAsync<NodeStartException>(() => StartAsync(3, Released));
        Assert.Matches("format version 4", error.Message);
        await StartAsync(3, Current);

        await AssertNothingLostAsync(inserts, 1);
    }
}
