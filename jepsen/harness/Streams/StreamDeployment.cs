using Harness.Drivers;
using Harness.Geo;
using Harness.Nemeses;
using Harness.Proxies;
using Harness.Regions;
using Harness.Runs;
using Harness.Workloads;

namespace Harness.Streams;

/// <summary>Two clusters 80 ms apart, with a linked log.</summary>
internal sealed class StreamDeployment : IDeployment
{
    public const string Log = "events";

    private readonly Wan _wan = new(["east", "west"]);
    private readonly LinkedPair _pair;
    private readonly StreamWorkload _workload;

    public StreamDeployment(TestOptions options, string directory)
    {
        _wan.SetRoundTrip(TimeSpan.FromMilliseconds(80));
        _pair = new LinkedPair(
            new("east", 0, options, directory, log: Log), new("west", options.Nodes, options, directory, log: Log),
            arbiter: null, _wan);
        _workload = new StreamWorkload(_pair, forcesFailover: options.Nemeses.Contains("failover"));
    }

    public IReadOnlyList<IClusterDriver> Clusters => [.. _pair.Regions.Select(region => region.Driver)];

    public IWorkload Workload => _workload;

    public Task StartAsync() => Task.WhenAll(_pair.Regions.Select(region => region.StartAsync()));

    public INemesis MakeNemesis(string name) => name switch
    {
        "region-cut" => new RegionCutNemesis(_wan, _pair.Regions, isOneWay: false, () => _pair.RecoverAsync()),
        "failover" => new FailoverNemesis(_pair, _wan),
        "switchover" => new SwitchoverNemesis(_pair),
        _ => new LocalNemesis(name, _pair),
    };

    public async ValueTask DisposeAsync()
    {
        await _workload.DisposeAsync();
        await Task.WhenAll(_pair.Regions.Select(region => region.DisposeAsync().AsTask()));
        await _wan.DisposeAsync();
    }
}
