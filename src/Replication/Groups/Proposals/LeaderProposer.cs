using Replication.Raft.Primitives;

namespace Replication.Groups.Proposals;

/// <summary>Proposes a leader's own entries of one kind, one at a time, and pauses after a failure.</summary>
internal sealed class LeaderProposer
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Gets when the next entry may be proposed; never while one is in flight.</summary>
    public Instant ReadyAt { get; private set; }

    public bool IsInFlight => ReadyAt == Instant.Never;

    /// <summary>Gets whether its entries go ahead of waiting writes, even of held ones.</summary>
    public bool GoesFirst { get; init; }

    public void Propose(ReplicaGroup group, byte[] payload)
    {
        ReadyAt = Instant.Never;
        new Own(this, group.Raft.CurrentTerm) { Group = group, Payload = payload }.Deliver(group.Executor);
    }

    private sealed class Own(LeaderProposer owner, Term term) : Proposal
    {
        public override Term RequiredTerm => term;

        public override bool GoesFirst => owner.GoesFirst;

        public override bool IsDuty => true;

        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion) => owner.ReadyAt =
            Group.Executor.Turn.Now + (completion.Outcome == WriteOutcome.Committed ? TimeSpan.Zero : RetryDelay);

        public override void Expire(LogId id)
        {
        }
    }
}
