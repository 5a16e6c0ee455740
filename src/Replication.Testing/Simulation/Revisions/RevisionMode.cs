namespace Replication.Testing.Simulation.Revisions;

/// <summary>When the nodes of a run agree to turn revisions on.</summary>
internal enum RevisionMode
{
    /// <summary>Never. Stores keep the formats of release 0.1.</summary>
    Off,

    /// <summary>From their first start.</summary>
    On,

    /// <summary>After their restart in a <see cref="RollingUpgrade"/>.</summary>
    Rolling,
}
