using Harness.Drivers;
using Harness.Nemeses;
using Harness.Workloads;

namespace Harness.Runs;

/// <summary>One cluster on any driver.</summary>
internal sealed class SingleCluster : IDeployment
{
    private readonly ClusterSpec _spec;
    private readonly IClusterDriver _driver;

    public SingleCluster(TestOptions options, string directory)
    {
        WorkloadSettings settings = new(options.Level, options.Client != "careless", options.Driver)
        {
            Nemeses = options.Nemeses,
            Floods = options.Client == "flooding",
            HasWitnesses = options.Witnesses > 0,
        };
        Workload = WorkloadTable.Make(options.Workload, settings);
        NodeProgram program = Workload.Program with { Assembly = options.Program ?? Workload.Program.Assembly };
        if (options.BulkMebibytes is not null)
        {
            program = program with { Options = [.. program.Options, .. BulkData.NodeOptions] };
        }

        // By default a deposed leader steps down within milliseconds of the next election, which hides stale reads.
        if (Workload.Probes.Count > 0 && options.Nemeses.Contains("partition") && options.Seed % 2 == 1)
        {
            program = program with { Options = [.. program.Options, "--election-timeout-max", "1500ms"] };
        }

        _spec = new ClusterSpec(options.Nodes, directory, program)
        {
            Witnesses = options.Witnesses,
            Learners = options.Learners,
            HasFakeClocks = options.Nemeses.Any(NemesisTable.SetsClocks),
            HasLeases = options.Level == ReadLevels.ByLease,
            HasOwnDisks = options.Nemeses.Any(NemesisTable.NeedsDisks),
            HasDiskErrors = options.Nemeses.Contains("disk-error"),
            HasSnapshots = options.HasSnapshots,
        };
        _driver = DriverTable.Make(options.Driver, _spec);
    }

    public IReadOnlyList<IClusterDriver> Clusters => [_driver];

    public IWorkload Workload { get; }

    public async Task StartAsync()
    {
        await _driver.SetUpAsync();
        await Task.WhenAll(_driver.Nodes.Select(_driver.StartAsync));
        foreach (int learner in _driver.Nodes.Where(_spec.IsLearner).Reverse())
        {
            await _driver.Members!.ChangeAsync(learner, removed: null);
        }
    }

    public INemesis MakeNemesis(string name) => NemesisTable.Make(name, _driver);

    public ValueTask DisposeAsync() => _driver.DisposeAsync();
}
