using Replication.Diagnostics;
using Replication.Geo.Shell;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Log.Links;

/// <summary>Starts a new epoch of a linked log after a quorum recovery, and keeps older releases from joining it.
/// </summary>
internal sealed class LogDuties(LogStateMachine machine, Func<int> incarnation, long entropy) : IGroupDuties
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private Instant _warnAt;
    private bool _isHolding;

    public Instant Run(ReplicaGroup group, TurnContext turn)
    {
        if (_isHolding && !HoldsWrites(group, turn))
        {
            group.Slot.Wake();
        }

        if (machine.PublishedHead is not { } head || head.Incarnation >= incarnation()
            || group.Raft.Role != RaftRole.Leader || !HasAppliedAll(group) || turn.IsStopping)
        {
            return Instant.Never;
        }

        if (turn.Now >= _proposer.ReadyAt)
        {
            _proposer.Propose(group, new LogUpkeep(incarnation(), entropy).ToPayload());
        }

        return _proposer.ReadyAt;
    }

    // Without a head, the first link may be among the entries that are not applied yet.
    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => _isHolding = machine.PublishedHead is { } head
        ? head.Incarnation < incarnation()
        : !HasAppliedAll(group) && incarnation() > 1;

    // An ignored learner never becomes a voter.
    public bool Intercept(ReplicaGroup group, TurnContext turn, NodeId from, PeerMessage message)
    {
        bool isTooOld = machine.PublishedHead is not null && group.Raft.Role == RaftRole.Leader
            && !group.Raft.Membership.IsVoter(from) && group.Raft.Membership.Find(from) is not null
            && turn.Transport.ProtocolVersionOf(from) < LinkEnvironment.ProtocolVersion;
        if (isTooOld && turn.Now >= _warnAt)
        {
            _warnAt = turn.Now + WarningInterval;
            turn.Logger.LinkFails(
                group.Name, $"Node {from} is ignored: it is unreachable or too old for links. Upgrade or remove it.");
        }

        return isTooOld;
    }

    public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) => default;

    private static bool HasAppliedAll(ReplicaGroup group) => group.AppliedId.Term == group.Raft.CurrentTerm;
}
