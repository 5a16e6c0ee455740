using Harness.Drivers;
using KvProcesses.Workloads;

namespace Harness.Nemeses;

/// <summary>Cuts ways between nodes: every kind of <see cref="Grudge"/>, in one direction or both.</summary>
/// <remarks>The first partition and every second one after it depose the leader, which is when reads can be
/// stale.</remarks>
internal sealed class PartitionNemesis(IClusterDriver driver) : INemesis
{
    private Grudge? _grudge;
    private long _heldBefore;
    private int _faults;

    /// <inheritdoc/>
    public string Name => "partition";

    /// <inheritdoc/>
    public bool IsOfNetwork => true;

    /// <inheritdoc/>
    public async Task<string> BeginAsync(SplitMix64 random)
    {
        int leader = await ClusterView.LeaderAsync(driver).ConfigureAwait(false);
        IEnumerable<string> kinds = _faults % 2 == 0 ? Grudge.DeposingKinds : Grudge.Kinds.Except(Grudge.DeposingKinds);
        _faults++;
        _grudge = Grudge.Draw(driver.Nodes, leader, random, kinds);
        _heldBefore = driver.Network.Held;
        _grudge.Begin(driver.Network);
        return _grudge.Kind;
    }

    /// <inheritdoc/>
    public Task<bool> EndAsync()
    {
        _grudge?.End(driver.Network);
        _grudge = null;
        return Task.FromResult(driver.Network.Held > _heldBefore);
    }
}
