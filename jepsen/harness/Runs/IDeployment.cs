using Harness.Drivers;
using Harness.Nemeses;
using Harness.Workloads;

namespace Harness.Runs;

/// <summary>The clusters of a run, with the workload and the faults that fit them.</summary>
internal interface IDeployment : IAsyncDisposable
{
    IReadOnlyList<IClusterDriver> Clusters { get; }

    /// <summary>Gets the clusters among which the clients are divided.</summary>
    IReadOnlyList<IClusterDriver> LoadedClusters => Clusters;

    /// <summary>Gets the workload, which can still judge a history after disposal.</summary>
    IWorkload Workload { get; }

    /// <summary>Initializes and starts all nodes.</summary>
    Task StartAsync();

    INemesis MakeNemesis(string name);
}
