namespace Harness.Drivers;

/// <summary>What a driver is asked for.</summary>
/// <param name="Nodes">How many nodes.</param>
/// <param name="Directory">Where data and logs go.</param>
/// <param name="Program">What the nodes run.</param>
internal sealed record ClusterSpec(int Nodes, string Directory, NodeProgram Program)
{
    /// <summary>Gets whether the clocks of nodes can be set.</summary>
    public bool HasFakeClocks { get; init; }

    /// <summary>Gets how many nodes, the last ones, vote without holding data.</summary>
    public int Witnesses { get; init; }

    /// <summary>Gets how many nodes, the last ones before the witnesses, have no vote.</summary>
    public int Learners { get; init; }

    /// <summary>Gets whether leaders have leases, of 250 ms.</summary>
    public bool HasLeases { get; init; }

    /// <summary>Gets whether each node has a file system of its own, which can lose power or be full.</summary>
    public bool HasOwnDisks { get; init; }

    /// <summary>Gets whether writes and flushes are made to fail.</summary>
    public bool HasDiskErrors { get; init; }

    /// <summary>Gets whether logs are so short that members need snapshots, and those so slow that they can be
    /// hit.</summary>
    public bool HasSnapshots { get; init; }

    /// <summary>Gets whether a wiped node starts empty, and waits for the cluster to give it its id.</summary>
    public bool WaitsWhenWiped { get; init; }

    /// <summary>Gets what file names add to a node's number, so that clusters can share a directory.</summary>
    public int NodeOffset { get; init; }

    /// <summary>Gets whether a node is a witness.</summary>
    public bool IsWitness(int node) => node > Nodes - Witnesses;

    /// <summary>Gets whether a node is a learner.</summary>
    public bool IsLearner(int node) => !IsWitness(node) && node > Nodes - Witnesses - Learners;
}
