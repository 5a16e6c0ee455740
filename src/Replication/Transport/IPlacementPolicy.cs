using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>A transport that knows in which regions a group's data may be.</summary>
internal interface IPlacementPolicy
{
    /// <summary>Tells whether the residency rules allow a peer to store and receive all of a group's data. Callable
    /// from any thread; never blocks.</summary>
    bool AllowsPlacement(string group, NodeId peer);
}
