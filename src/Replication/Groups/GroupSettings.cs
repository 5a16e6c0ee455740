using Replication.Groups.Snapshots;

namespace Replication.Groups;

/// <summary>What a group needs of the host's settings; see ReplicaHostOptions for their meaning.</summary>
internal sealed class GroupSettings
{
    /// <summary>The most proposals that wait for room or for a leader; one more is rejected at once.</summary>
    public const int WaitingMax = 65_536;

    /// <summary>The most bytes of entries that a leader has on their way to the write-ahead log when it takes another
    /// proposal: beyond it they wait, so that a flush holds something of every group and not all of one.</summary>
    public const int WritingBytesMax = 8 << 20;

    /// <summary>The most entries in one proposal to the core, and of clients in one turn.</summary>
    public const int ProposeEntriesMax = 4096;

    /// <summary>So many proposals don't wait for the flush under way, with which others would join them.</summary>
    public const int TogetherMax = 256;

    /// <summary>On a slow disk a leader also waits for callers whose batch is under way, if all are fewer than
    /// these.</summary>
    public const int JoinMax = 150;

    /// <summary>A caller's entry of so many bytes is answered before the next is applied: its client can go on
    /// meanwhile. Such a proposal is also worth a step of its own, on its caller's thread.</summary>
    public const int AnswerFirstBytesMin = 8 << 10;

    /// <summary>Only while at most so many entries wait: each costs a turn.</summary>
    public const int AnswerFirstEntriesMax = 8;

    /// <summary>The longest that a leader gathers: from the arrival of the first proposal or, on a slow disk, from the
    /// end of the last flush.</summary>
    public static readonly TimeSpan GatherMax = TimeSpan.FromMilliseconds(2);

    /// <summary>How many times <see cref="CheckpointLogBytes"/> may be applied and not yet written: beyond it a
    /// leader's proposals wait for the checkpoint under way.</summary>
    public const int UnwrittenCheckpointsMax = 4;

    public bool ForwardWrites { get; init; } = true;

    /// <summary>Gets the group's own commit rule, which forwarded writes ask for; null if it has the host's.</summary>
    /// <remarks>The rule may arrive in the same deploy as the group, and the leader may run the previous version.
    /// </remarks>
    public CopyRule? OwnCommitRule { get; init; }

    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromSeconds(10);

    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets how long a proposal waits for a leader if its caller can try another node.</summary>
    public TimeSpan LeaderWait { get; init; } = TimeSpan.FromMilliseconds(1200);

    /// <summary>Gets how long a leader keeps the record of a stamped write, if memory allows.</summary>
    public TimeSpan WriteRecordAge { get; init; } = TimeSpan.FromSeconds(15);

    public long PendingBytesMax { get; init; } = 64L << 20;

    /// <summary>Gets the payload bytes of waiting proposals from which one more is rejected at once.</summary>
    public long WaitingBytesMax { get; init; } = long.MaxValue;

    public long EntryCacheBytesMax { get; init; } = 4L << 20;

    public long CheckpointLogBytes { get; init; } = 16L << 20;

    public long LogBytesMax { get; init; } = 8L << 30;

    /// <summary>Gets whether the log may exceed <see cref="LogBytesMax"/> for a member that is catching up.</summary>
    public bool IsLogLimitSoft { get; init; }

    /// <summary>Gets how much log is kept for a member that does not respond, however small the state is.</summary>
    public long MaxAbsentLogBytes { get; init; } = long.MaxValue;

    /// <summary>Gets the replay work, as the state machine estimates it, at which a checkpoint starts.</summary>
    public long MaxReplayBytes { get; init; } = long.MaxValue;

    public TimeSpan ScrubInterval { get; init; }

    /// <summary>Gets how many entries below a checkpoint are kept for members that are a little behind.</summary>
    public long TrailingEntries { get; init; } = 1024;

    /// <summary>Gets about the most payload bytes of those entries: of large ones fewer are kept.</summary>
    public long TrailingBytesMax { get; init; } = long.MaxValue;

    /// <summary>Gets the most payload bytes of proposals that share an entry.</summary>
    public int MergedBytesMax { get; init; } = 64 << 10;

    /// <summary>Gets the most entries applied in one turn.</summary>
    public int ApplyEntriesMax { get; init; } = 1024;

    /// <summary>Gets the most payload bytes applied in one turn; a single larger entry is still applied.</summary>
    public long ApplyBytesMax { get; init; } = 1 << 20;

    /// <summary>Gets the limits and times of snapshots on their way.</summary>
    public SnapshotSettings Snapshots { get; init; } = new();

    /// <summary>Gets a number that differs each time the process starts, at least 0.</summary>
    public int BootId { get; init; }

    /// <summary>How long a leader gathers at most on a quick disk, in the whole milliseconds that a thread
    /// sleeps.</summary>
    /// <param name="callers">How many are expected: each takes its time to come back.</param>
    /// <param name="firstBytes">The payload of the first that waits: large calls take longer.</param>
    public static TimeSpan GatherTime(int callers, int firstBytes) =>
        callers < 50 && firstBytes < 8 << 10 ? TimeSpan.FromMilliseconds(1) : GatherMax;
}
