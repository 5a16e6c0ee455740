using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Kv.History;
using Replication.Raft.Primitives;

namespace Replication.Kv.Indexes;

/// <summary>On the leader, proposes the steps that build indexes and delete the rows of dropped ones.</summary>
/// <remarks>One step is in flight at a time. While others write, each is followed by a pause of twice its duration.
/// </remarks>
internal sealed class IndexDuty
{
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(1);

    private readonly LeaderProposer _proposer = new();
    private Instant _proposedAt;
    private long _revision;

    public Instant Run(ReplicaGroup group, StoreHead head, Instant now)
    {
        if (head.Indexes is [] || _proposer.IsInFlight || IndexMachine.NextStep(head) is not { } step)
        {
            return Instant.Never;
        }

        TimeSpan pause = head.Revision == _revision ? TimeSpan.Zero : 2 * (_proposer.ReadyAt - _proposedAt);
        Instant dueAt = _proposer.ReadyAt + (pause < MaxPause ? pause : MaxPause);
        if (now < dueAt)
        {
            return dueAt;
        }

        (_proposedAt, _revision) = (now, head.Revision);
        _proposer.Propose(group, step.ToPayload());
        return _proposer.ReadyAt;
    }
}
