using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;

namespace Replication.Cluster.Nodes;

/// <summary>Reports an unplaced group's members, and leads it to the intended ones, during one term in which this node
/// leads it. docs/contribute/placement.md explains why it never undoes an operator's change.</summary>
internal sealed class UnplacedDriver(PlacementContext context, GroupId id, Term term)
{
    private ReportMembers? _report;
    private long _proposedIn = -1;
    private MovePhase _phase;

    public MembershipDriver Members { get; } = new(context, id, term);

    public SwapCheck Check { get; } = new(context, id);

    /// <summary>Gets whether it has no report, claim or proposal outstanding, and nothing to try.</summary>
    public bool IsIdle { get; private set; }

    /// <param name="group">What the record has of the group.</param>
    /// <param name="status">The group's status, read after the record.</param>
    /// <param name="healed">The members that self-healing wants instead of the present ones, if any.</param>
    public MoveNote Step(UnplacedGroup group, GroupStatus status, RaftMember[]? healed)
    {
        (IsIdle, _phase) = (false, MovePhase.Switching);
        string? obstacle = Advance(group, status, healed);
        return new MoveNote(id, 0, _phase, obstacle ?? (IsIdle ? null : Members.Obstacle));
    }

    private string? Advance(UnplacedGroup group, GroupStatus status, RaftMember[]? healed)
    {
        // The report may be applied at any later time, and then ends the claim of this generation.
        if (_report?.Generation == group.Generation)
        {
            context.Submit(_report);
            return null;
        }

        if (!Members.Poll(status))
        {
            return null;
        }

        IReadOnlyList<RaftMember> present = status.Raft.Membership.Members;
        if (!present.SequenceEqual(group.Members.Members) || IsReverted(group, status))
        {
            Report(group, status, null);
            return null;
        }

        RaftMember[] next = context.Plan.StepOf(group, status, healed, out string? obstacle);
        bool isClaimed = group.ReportedAt.Term == term && group.Next?.Members.SequenceEqual(next) == true;
        if (next.SequenceEqual(present))
        {
            IsIdle = group.Next is null;
        }
        else if (!Check.Allows(status, next, out obstacle))
        {
            _phase = MovePhase.Copying;
        }
        else if (isClaimed)
        {
            Propose(group, status, next);
        }
        else
        {
            Report(group, status, new Membership(next));
            return null;
        }

        if (group.Next is not null && (!isClaimed || obstacle is not null))
        {
            Report(group, status, null);
        }

        return obstacle;
    }

    // The members are as at the claim, although they have changed since.
    private bool IsReverted(UnplacedGroup group, GroupStatus status) =>
        group.Next is not null && status.Raft.Membership.Members.SequenceEqual(group.Members.Members)
        && ((_proposedIn == group.Generation && Members.HasCommitted)
            || (status.Raft.MembershipIndex > group.ReportedAt.Index
                && status.Raft.MembershipIndex > status.Raft.CompactedIndex));

    private void Propose(UnplacedGroup group, GroupStatus status, RaftMember[] next)
    {
        if (_proposedIn != group.Generation)
        {
            context.Logger.ChangingMembers(group.Name, group.Members, group.Next!);
        }

        _proposedIn = group.Generation;
        Members.Propose(status, next);
    }

    private void Report(UnplacedGroup group, GroupStatus status, Membership? next)
    {
        Roster roster = context.View.State.Roster;
        Membership members = new(status.Raft.Membership.Members);
        bool isExpected = members.Equals(group.Next ?? group.Members);
        _report = new ReportMembers(id, group.Generation, status.AppliedId, members)
        {
            Next = next,
            NodesGeneration = roster.Generation,
            IsReverted = IsReverted(group, status),
            Dormant = isExpected ? [] : [.. roster.Groups.Values.Where(context.Node.IsDormant).Select(each => each.Id)],
        };
        context.Submit(_report);
    }
}
