using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Kv.Machine;
using Replication.Log.Machine;
using Replication.StateMachines;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>One process of a site, with its linked store or log.</summary>
internal sealed class SiteNode(NodeProcess process, ICheckpointedStateMachine machine, LinkedGroup links)
{
    public NodeProcess Process => process;

    public LinkedGroup Links => links;

    public bool IsStore => machine is KvStateMachine;

    public GroupHead? Head => machine is LogStateMachine log ? log.PublishedHead : Machine.PublishedHead;

    /// <summary>Gets the state machine of a store.</summary>
    public KvStateMachine Machine => (KvStateMachine)machine;

    public KeyValueStore Store { get => field ?? throw new InvalidOperationException("The site runs a log."); init; }

    public ReplicatedLog Log { get => field ?? throw new InvalidOperationException("The site runs a store."); init; }
}
