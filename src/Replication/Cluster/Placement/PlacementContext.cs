using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Placement;

/// <summary>What the parts of a <see cref="PlacementAgent"/> share: the node, the clock and the outgoing commands.
/// </summary>
internal sealed class PlacementContext(IPlacementNode node, PlacementSettings settings, ILogger logger)
{
    private readonly List<PlacementCommand> _unsent = [];
    private readonly HashSet<PlacementCommand> _submitted = [];
    private NodeId _coordinator;

    public IPlacementNode Node => node;

    public NodeId Self => node.Id;

    public PlacementSettings Settings => settings;

    public ILogger Logger => logger;

    public ReplicaSpace Space { get; } = new(node, settings.RefillAfter);

    /// <summary>Gets or sets for how long the agent has run. A pause of this process is no silence of a peer, and so
    /// does not count.</summary>
    public TimeSpan Clock { get; set; }

    /// <summary>Gets or sets whether this step is the first of an interval, in which lost work is repeated.</summary>
    public bool IsNewInterval { get; set; }

    /// <summary>Gets or sets the plan for the cluster as of this step.</summary>
    public NodePlan Plan { get; set; } = null!;

    public PlacementView View => Plan.View;

    /// <summary>Gets or sets how many probes were sent, so that no reply counts for a later one.</summary>
    public long Probes { get; set; }

    public void Send(NodeId peer, PlacementPacket packet)
    {
        if (node.Transport.IsConnectedTo(peer))
        {
            node.Transport.Send(peer, new PlacementMessage(PlacementPacketCodec.Write(packet)));
        }
    }

    /// <summary>Queues a command for the catalog. Call it in every step until the state shows the effect: equal
    /// commands leave once per interval.</summary>
    public void Submit(PlacementCommand command)
    {
        if (_submitted.Add(command))
        {
            _unsent.Add(command);
        }
    }

    /// <summary>Names the receiver of this step's commands; none if it is unknown.</summary>
    public void SubmitTo(NodeId coordinator)
    {
        if (IsNewInterval || coordinator != _coordinator)
        {
            _submitted.Clear();
        }

        _coordinator = coordinator;
    }

    public void Flush()
    {
        if (_unsent.Count > 0 && _coordinator == Self)
        {
            node.ProposeToCatalog([.. _unsent]);
        }
        else if (_unsent.Count > 0 && !_coordinator.IsNone)
        {
            Send(_coordinator, new CommandBatch(_unsent));
        }

        _unsent.Clear();
    }
}
