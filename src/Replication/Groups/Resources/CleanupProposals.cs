using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Resources;

/// <summary>Proposes the entries of a <see cref="PendingCleanup"/>, so that a trimmed log frees its memory and disk
/// space even if no client writes, or can write.</summary>
internal sealed class CleanupProposals(ReplicaGroup group, TurnContext turn)
{
    private const int InFlightMax = 64;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);
    private int _inFlight;
    private Instant _retryAt;

    /// <summary>Proposes the next entries; called on the leader.</summary>
    public void Run(in PendingCleanup cleanup)
    {
        if (_inFlight > 0 || turn.Now < _retryAt || turn.IsStopping)
        {
            return;
        }

        for (int i = 0; i < Math.Min(cleanup.Entries, InFlightMax); i++)
        {
            _inFlight++;
            new Cleanup(this, group.Raft.CurrentTerm) { Group = group, Payload = cleanup.Payload }
                .Deliver(group.Executor);
        }
    }

    private void Ended(WriteOutcome outcome)
    {
        _inFlight--;
        _retryAt = outcome == WriteOutcome.Committed ? _retryAt : turn.Now + RetryDelay;
    }

    private sealed class Cleanup(CleanupProposals owner, Term term) : Proposal
    {
        public override Term RequiredTerm => term;

        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion) => owner.Ended(completion.Outcome);

        public override void Expire(LogId id)
        {
        }
    }
}
