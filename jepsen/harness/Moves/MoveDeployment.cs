using Harness.Drivers;
using Harness.Nemeses;
using Harness.Regions;
using Harness.Runs;
using Harness.Workloads;

namespace Harness.Moves;

/// <summary>One cluster with a partitioned store whose replicas keep moving.</summary>
internal sealed class MoveDeployment : IDeployment
{
    /// <summary>The fewest nodes that leave a move a target while one node is down.</summary>
    public const int MinNodes = 5;

    private readonly SemaphoreSlim _turn = new(1);
    private readonly Region _region;
    private readonly MoveWorkload _workload;

    public MoveDeployment(TestOptions options, string directory)
    {
        _region = new Region("local", 0, options, directory);
        _workload = new MoveWorkload(_region, _turn);
    }

    public IReadOnlyList<IClusterDriver> Clusters => [_region.Driver];

    public IWorkload Workload => _workload;

    public Task StartAsync() => _region.StartAsync();

    public INemesis MakeNemesis(string name) =>
        name == "nodes" ? new NodesNemesis(_region, _turn) : NemesisTable.Make(name, _region.Driver);

    public async ValueTask DisposeAsync()
    {
        await _workload.DisposeAsync();
        await _region.DisposeAsync();
        _turn.Dispose();
    }
}
