using System.IO.Hashing;
using Replication.Codecs;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Proposals;

/// <summary>Makes the first attempt that this replica sends for each write.</summary>
internal sealed class WriteStamper(GroupContext group, ICheckpointedStateMachine machine, int bootId)
{
    private readonly long _writer = WriterOf(group, bootId);
    private long _sequence;

    /// <inheritdoc cref="ICheckpointedStateMachine.WriteBasis"/>
    public WriteBasis Basis => machine.WriteBasis;

    public TimeSpan Timeout => group.Settings.WriteTimeout;

    /// <summary>Gets the attempt for a write; none if the group does not deduplicate writes.</summary>
    /// <param name="stamp">The caller's stamp, if it has one.</param>
    /// <param name="history">The history for resent attempts.</param>
    public WriteAttempt Stamp(WriteStamp? stamp, out long history)
    {
        WriteBasis current = machine.WriteBasis;
        if (stamp is { NeedsDeduplication: true })
        {
            // No other attempt has executed so far, so a later position is as good, and outlasts more evictions.
            bool isRenewed = !stamp.IsResent && stamp.Basis.History == current.History
                && stamp.Basis.Position < current.Position && machine.LastResentIndex <= stamp.Basis.Position;
            history = stamp.Basis.History;
            return new(
                stamp.Writer, stamp.Sequence, stamp.Principal, isRenewed ? current : stamp.Basis, stamp.IsResent);
        }

        history = current.History;
        WriteBasis basis = new(History: 0, group.Raft.Status.CommitIndex.Value);
        return current.IsNone ? default
            : stamp is { Writer: not 0 } ? new(stamp.Writer, stamp.Sequence, stamp.Principal, basis)
            : new(_writer, ++_sequence, Principal: 0, basis);
    }

    private static long WriterOf(GroupContext group, int bootId)
    {
        Span<byte> identity = stackalloc byte[4 * sizeof(long)];
        Span<byte> rest = identity;
        LittleEndian.Write(
            ref rest, group.Raft.Self.Value, bootId, (long)group.Raft.Config.Seed, group.Turn.Now.Nanoseconds);
        return (long)XxHash3.HashToUInt64(identity) | 1;
    }
}
