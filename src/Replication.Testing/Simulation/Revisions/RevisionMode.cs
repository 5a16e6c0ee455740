namespace Replication.Testing.Simulation.Revisions;

/// <summary>When the stores of a run get their format gate, and with it revisions.</summary>
internal enum RevisionMode
{
    /// <summary>Never. Stores stay in the first format, as on a custom engine.</summary>
    Off,

    /// <summary>From their first start.</summary>
    On,

    /// <summary>When <see cref="ClusterUpgrade"/> restarts all nodes on the data of the first format.</summary>
    FromOldData,
}
