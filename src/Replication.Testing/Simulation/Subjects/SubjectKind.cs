namespace Replication.Testing.Simulation.Subjects;

/// <summary>What the nodes of a run replicate.</summary>
internal enum SubjectKind
{
    Store,
    Log,

    /// <summary>A <see cref="CounterMachine"/>, hosted as an application's own state machine is.</summary>
    Machine,

    /// <summary>A store whose clients are <see cref="Revisions.StoreClients"/>.</summary>
    History,

    /// <summary>A store that is linked to another cluster, in a <see cref="Links.GeoRun"/>.</summary>
    Geo,

    /// <summary>A store with an active-active link, in a <see cref="Links.MeshRun"/>.</summary>
    Mesh,

    /// <summary>A linked log with producers and consumers, in a <see cref="Simulation.Streams.StreamRun"/>.</summary>
    Streams,

    /// <summary>Groups that lose their majority, in a <see cref="Recovering.LostNodesRun"/>.</summary>
    Recovery,
}
