using Harness.Nemeses;
using KvProcesses.Workloads;

namespace Harness.Regions;

/// <summary>Kills the leaders of all regions, and every second time that of one region.</summary>
/// <param name="recover">Runs after the restart.</param>
internal sealed class LeaderKillNemesis(IReadOnlyList<Region> regions, Func<Task> recover) : INemesis
{
    private readonly List<(Region Region, int Node)> _killed = [];
    private int _faults;

    public string Name => "leader-kill";

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        _killed.Clear();
        foreach (Region region in _faults++ % 2 == 0 ? regions : [regions[random.Next(0, regions.Count)]])
        {
            int leader = 0;
            await Retry.UntilAsync($"kill the leader of {region.Name}", async _ =>
                (leader = await ClusterView.LeaderAsync(region.Driver)) != 0 && await region.Driver.KillAsync(leader));
            _killed.Add((region, leader));
        }

        return $"kill the leader of {string.Join(" and ", _killed.Select(killed => killed.Region.Name))}";
    }

    public async Task<bool> EndAsync()
    {
        await Task.WhenAll(_killed.Select(killed => killed.Region.RestartAsync(killed.Node)));
        await recover();
        return _killed.Count > 0;
    }
}
