namespace Replication.Testing.Simulation.Subjects;

/// <summary>What the nodes of a run replicate.</summary>
internal enum SubjectKind
{
    Store,
    Log,

    /// <summary>A <c>CounterMachine</c>, hosted as an application's own state machine is.</summary>
    Machine,

    /// <summary>A store whose clients are <c>StoreClients</c>.</summary>
    History,

    /// <summary>A store that is linked to another cluster, in a <c>GeoRun</c>.</summary>
    Geo,

    /// <summary>A store with an active-active link, in a <c>MeshRun</c>.</summary>
    Mesh,

    /// <summary>A linked log with producers and consumers, in a <c>StreamRun</c>.</summary>
    Streams,

    /// <summary>Groups that lose their majority, in a <c>LostNodesRun</c>.</summary>
    Recovery,
}
