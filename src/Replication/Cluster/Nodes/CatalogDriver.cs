using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Advances the nodes that join or leave, and gives the catalog the members of the node list, during one term
/// in which this node leads a catalog with the record.</summary>
/// <remarks>It needs no claim: the node list and the catalog's members are in the same log.</remarks>
internal sealed class CatalogDriver(PlacementContext context, Term term)
{
    private ChangeNodes? _change;
    private Roster _logged = context.View.State.Roster;

    public MembershipDriver Members { get; } = new(context, context.Node.CatalogId, term);

    public SwapCheck Check { get; } = new(context, context.Node.CatalogId);

    /// <summary>Gets how the change of the catalog's members stands; null if there is none.</summary>
    public MoveNote? Note { get; private set; }

    public bool IsBusy { get; private set; }

    public void Step(NodePlan plan, GroupStatus status)
    {
        Log(plan.Roster);
        (IsBusy, Note) = (true, new MoveNote(context.Node.CatalogId, 0, MovePhase.Switching, Members.Obstacle));
        if (!Members.Poll(status) || plan.Nodes.Members.Count == 0)
        {
            return;
        }

        if (_change?.Generation != plan.Roster.Generation || context.IsNewInterval)
        {
            _change = plan.Roster.Nodes.Values.Select(node => Advance(plan, node, status))
                .FirstOrDefault(change => change is not null);
        }

        if (_change is not null)
        {
            context.Submit(_change);
        }

        RaftMember[] next = plan.StepOfCatalog(status, out string? obstacle);
        if (next.SequenceEqual(status.Raft.Membership.Members))
        {
            IsBusy = plan.Roster.NodesIn(NodeState.Joining).Any();
            Note = obstacle is null ? null : Note with { Obstacle = obstacle };
        }
        else if (Check.Allows(status, next, out obstacle))
        {
            Members.Propose(status, next);
        }
        else
        {
            Note = Note with { Phase = MovePhase.Copying, Obstacle = obstacle ?? Members.Obstacle };
        }
    }

    private ChangeNodes? Advance(NodePlan plan, NodeRecord node, GroupStatus status) => node switch
    {
        { State: NodeState.Joining } or { State: NodeState.Active, Replaces.IsNone: false }
            when MayBeAdmitted(plan, node, status) => plan.Admit(node),
        { State: NodeState.Leaving } when HasLeft(plan, node.Id, status) =>
            new ChangeNodes(plan.Roster.Generation, [node with { State = NodeState.Removed }]),
        _ => null,
    };

    // A witness cannot prove itself as a learner. In the place of a failed voter, it can do no harm.
    private bool MayBeAdmitted(NodePlan plan, NodeRecord node, GroupStatus status) => node.Member.HoldsData
        ? (node.Id == context.Self || SwapCheck.HasReached(status, node.Id, status.Raft.MembershipIndex))
            && plan.View.HealthOf(node.Id).IsReachable && plan.ProblemOf(node) is null
        : !plan.View.HealthOf(node.Replaces).IsReachable
            || (context.Node.Transport.IsConnectedTo(node.Id) && plan.ProblemOf(node) is null);

    // A group that cannot run drops the node whenever it has a leader again.
    private bool HasLeft(NodePlan plan, NodeId node, GroupStatus status) =>
        !status.Raft.Membership.IsVoter(node) && plan.View.State.ReplicasOn(node) == 0
        && !plan.Roster.Groups.Values.Any(group => group.MustDrop(node) && !context.Node.IsDormant(group));

    private void Log(Roster roster)
    {
        if (roster.Generation == _logged.Generation)
        {
            return;
        }

        foreach (NodeRecord node in roster.Nodes.Values.Where(node => node != _logged.Find(node.Id)))
        {
            context.Logger.NodeChanged(node.Id.Value, node.State, node.Member.Role);
        }

        _logged = roster;
    }
}
