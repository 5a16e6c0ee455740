using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;

namespace Replication.Groups.Resources;

/// <summary>Decides on the leader whether there is memory and disk space for a write.</summary>
/// <remarks>The decision is made before the write enters the log. Applying never looks at a limit, so replicas with
/// different limits cannot diverge.</remarks>
internal sealed class WriteAdmission(
    string group, ICheckpointedStateMachine machine, MemberResources members, TurnContext turn)
{
    // The smallest put takes about 8 bytes in an entry and 256 in the index.
    private const int IndexBytesPerPayloadByte = 32;

    // Writes in flight may exceed the quota by this fraction; otherwise they would go one by one near it.
    private const int OvershootFraction = 16;
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);
    private bool _isDiskFull;
    private bool _isMemoryFull;
    private bool _hasWarned;
    private Instant _warnAt;

    /// <summary>Gets the most payload bytes in flight that fit the node's memory and the key quota.</summary>
    public long PendingBytesMax { get; private set; } = long.MaxValue;

    public IWriteGuard? Guard { get; init; }

    /// <summary>Reads the current limits; called before a run of <see cref="Check"/> calls.</summary>
    public void Update(Membership membership, IReadOnlyList<PeerStatus> peers)
    {
        members.Poll(membership);
        long allowance = members.Allowance.Bytes;
        _isMemoryFull = members.IndexBytes >= allowance;
        if (_hasWarned && !_isMemoryFull)
        {
            _hasWarned = false;
            turn.Logger.MemoryIsAvailable(group);
        }

        _isDiskFull = turn.IsDiskFull || members.IsQuorumOutOfSpace(membership, peers);
        long headroom = Math.Max(allowance - members.IndexBytes, allowance / OvershootFraction);
        long fitting = machine.HasIndex ? headroom / IndexBytesPerPayloadByte : long.MaxValue;
        PendingBytesMax = Math.Min(fitting, turn.Memory.Pending.MaxBytes) - members.OtherPendingBytes;
    }

    public RejectReason Check(ReadOnlyMemory<byte> payload) =>
        Guard?.MayAppend(payload, turn.Now) == false ? RejectReason.NotPrimary
        : _isDiskFull || _isMemoryFull ? CheckAtLimit(payload) : RejectReason.None;

    private RejectReason CheckAtLimit(ReadOnlyMemory<byte> payload)
    {
        if (turn.IsDiskExhausted)
        {
            return RejectReason.DiskFull;
        }

        // Replacing a member is one of the remedies.
        if (MembershipRequest.IsOne(payload.Span))
        {
            return RejectReason.None;
        }

        if (_isDiskFull)
        {
            return machine.AddsData(payload) ? RejectReason.DiskFull : RejectReason.None;
        }

        if (!machine.AddsKeys(payload))
        {
            return RejectReason.None;
        }

        if (turn.Now >= _warnAt)
        {
            (_hasWarned, _warnAt) = (true, turn.Now + WarningInterval);
            (long allowance, NodeId node) = members.Allowance;
            turn.Logger.MemoryIsFull(group, members.IndexBytes, allowance, node.Value);
        }

        return RejectReason.MemoryFull;
    }
}
