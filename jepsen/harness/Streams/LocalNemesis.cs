using Harness.Geo;
using Harness.Nemeses;
using Harness.Regions;
using KvProcesses.Workloads;

namespace Harness.Streams;

/// <summary>Applies a single-cluster nemesis to one end of a link, mostly the primary.</summary>
/// <remarks>The fault heals by itself, because an overlapping failover can end only when both clusters work.</remarks>
internal sealed class LocalNemesis(string name, LinkedPair pair) : INemesis
{
    private Task<bool> _healed = Task.FromResult(false);
    private int _faults;

    public string Name => name;

    public bool IsOfNetwork { get; } = NemesisTable.Make(name, pair.Primary.Driver).IsOfNetwork;

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        Region region = ++_faults % 3 == 0 ? pair.Regions.Single(each => each != pair.Primary) : pair.Primary;
        INemesis fault = NemesisTable.Make(name, region.Driver);
        string what = await fault.BeginAsync(random);
        _healed = HealAsync(fault, random.Next(2_500, 6_000));
        return $"{what} in {region.Name}";
    }

    public Task<bool> EndAsync() => _healed;

    private static async Task<bool> HealAsync(INemesis fault, int milliseconds)
    {
        await Task.Delay(milliseconds);
        return await fault.EndAsync();
    }
}
