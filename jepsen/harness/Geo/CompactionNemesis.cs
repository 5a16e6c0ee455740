using Harness.Nemeses;
using Harness.Proxies;
using Harness.Regions;
using KvProcesses.Workloads;

namespace Harness.Geo;

/// <summary>Cuts off the standby and compacts the primary beyond its cursor, which forces a new snapshot.</summary>
internal sealed class CompactionNemesis(LinkedPair pair, Wan wan) : INemesis
{
    private int _copiesBefore;

    public string Name => "compaction";

    public bool IsOfNetwork => true;

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        (Region primary, Region standby) = await pair.RecoverAsync();
        _copiesBefore = CountCopies();
        wan.Isolate(standby.Name);
        await Retry.RunAsync($"compact {primary.Name}", token => LinkedPair.CompactAsync(primary, token));
        return $"compact {primary.Name} beyond the cursor of {standby.Name}";
    }

    public async Task<bool> EndAsync()
    {
        // The proxies would otherwise deliver the compacted changes.
        wan.Reset();
        wan.Heal();
        await pair.RecoverAsync();
        return CountCopies() > _copiesBefore;
    }

    private int CountCopies() => pair.Regions.SelectMany(region => region.Driver.Nodes.Select(region.Driver.LogOf))
        .SelectMany(File.ReadLines).Count(line => line.Contains("is copying a snapshot", StringComparison.Ordinal));
}
