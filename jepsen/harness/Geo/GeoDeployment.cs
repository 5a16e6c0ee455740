using Harness.Drivers;
using Harness.Nemeses;
using Harness.Proxies;
using Harness.Regions;
using Harness.Runs;
using Harness.Workloads;

namespace Harness.Geo;

/// <summary>Two linked clusters 80 ms apart, and optionally a one-node arbiter in a third region.</summary>
internal sealed class GeoDeployment : IDeployment
{
    private readonly Wan _wan = new(["east", "west", "north"]);
    private readonly List<Region> _regions;
    private readonly LinkedPair _pair;

    public GeoDeployment(TestOptions options, string directory)
    {
        _wan.SetRoundTrip(TimeSpan.FromMilliseconds(80));
        _regions = [new("east", 0, options, directory), new("west", options.Nodes, options, directory)];
        if (options.HasArbiter)
        {
            _regions.Add(new("north", 2 * options.Nodes, options with { Nodes = 1 }, directory));
        }

        _pair = new LinkedPair(_regions[0], _regions[1], _regions.ElementAtOrDefault(2), _wan);
        Workload = new GeoWorkload(_pair, forcesFailover: !options.HasArbiter && options.Nemeses.Contains("failover"));
    }

    public IReadOnlyList<IClusterDriver> Clusters => [.. _regions.Select(region => region.Driver)];

    public IReadOnlyList<IClusterDriver> LoadedClusters => [.. _pair.Regions.Select(region => region.Driver)];

    public IWorkload Workload { get; }

    public Task StartAsync() => Task.WhenAll(_regions.Select(region => region.StartAsync()));

    public INemesis MakeNemesis(string name) => name switch
    {
        "region-cut" => new RegionCutNemesis(_wan, _regions, isOneWay: false, RecoverAsync),
        "one-way-cut" => new RegionCutNemesis(_wan, _regions, isOneWay: true, RecoverAsync),
        "leader-kill" => new LeaderKillNemesis(_pair.Regions, RecoverAsync),
        "compaction" => new CompactionNemesis(_pair, _wan),
        "failover" => new FailoverNemesis(_pair, _wan),
        "switchover" => new SwitchoverNemesis(_pair),
        _ => throw new ArgumentOutOfRangeException(nameof(name)),
    };

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_regions.Select(region => region.DisposeAsync().AsTask()));
        await _wan.DisposeAsync();
    }

    // A fault that still cuts the network recovers the link when it ends.
    private Task RecoverAsync() => _wan.IsCut ? Task.CompletedTask : _pair.RecoverAsync();
}
