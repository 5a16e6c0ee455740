using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>The settings of a <see cref="RaftCore"/>. Use the same values on all nodes, except for
/// <see cref="NodeId"/>, <see cref="Seed"/> and the <see cref="Founders"/> of a node that joins.</summary>
public sealed class RaftConfig
{
    /// <summary>Gets this node.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>Gets the members that the group began with; <see cref="Membership.None"/> on a node that joined
    /// later.</summary>
    public required Membership Founders { get; init; }

    /// <summary>Gets the seed for election timeouts and for the ids of forwarded reads.</summary>
    /// <remarks>Use a new seed at each start. Otherwise a late reply to a read from before the restart could be taken
    /// for the reply to a new one.</remarks>
    public required ulong Seed { get; init; }

    /// <summary>Gets the time between two heartbeats of a leader.</summary>
    /// <value>The default value is 50 ms.</value>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>Gets the time between heartbeats once the group has been idle for about a second.</summary>
    /// <value>The default value is zero, which means <see cref="HeartbeatInterval"/>.</value>
    public TimeSpan IdleHeartbeatInterval { get; init; }

    /// <summary>Gets the shortest time a follower waits for its leader before it stands for election.</summary>
    /// <value>The default value is 300 ms. At least twice <see cref="HeartbeatInterval"/>.</value>
    /// <remarks>Thesis §3.9: broadcast time ≪ election timeout ≪ time between failures.</remarks>
    public TimeSpan ElectionTimeoutMin { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>Gets the upper end of the range from which election timeouts are drawn.</summary>
    /// <value>The default value is 600 ms. More than <see cref="ElectionTimeoutMin"/>.</value>
    public TimeSpan ElectionTimeoutMax { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>Gets the <see cref="Membership.LeaseDuration"/> that this node sets when it leads.</summary>
    /// <value>The default value is zero: no leases. Less than <see cref="ElectionTimeoutMin"/>.</value>
    public TimeSpan LeaseDuration { get; init; }

    /// <summary>Gets the largest error in a clock's rate, as a fraction, with which leases are safe.</summary>
    /// <value>The default value is 0.1, because time services slew clocks by up to 8.3%. From 0 to 0.25.</value>
    public double ClockDriftMax { get; init; } = 0.1;

    /// <summary>Gets the copies that an entry needs before this node, as the leader, commits it.</summary>
    /// <value>The default value is <see cref="CopyRule.Majority"/>. While the required members are unreachable, nothing
    /// commits, and a new leader serves no linearizable reads.</value>
    public CopyRule CommitRule { get; init; } = CopyRule.Majority;

    /// <summary>Gets the most entries in one AppendEntries.</summary>
    /// <value>The default value is 1,024. At least 1.</value>
    public int AppendEntriesMax { get; init; } = 1024;

    /// <summary>Gets the most payload bytes in one AppendEntries; a single larger entry still goes, alone.</summary>
    /// <value>The default value is 1 MiB. At least 1.</value>
    public int AppendBytesMax { get; init; } = 1 << 20;

    /// <summary>Gets the most entries in flight to one peer.</summary>
    /// <value>The default value is 16,384. At least 1.</value>
    public int InflightEntriesMax { get; init; } = 16_384;

    /// <summary>Gets the most AppendEntries messages with entries in flight to one peer.</summary>
    /// <value>The default value is 256. At least 1.</value>
    public int InflightMessagesMax { get; init; } = 256;

    /// <summary>Gets the most payload bytes in flight to one peer; a single larger entry still goes, alone.</summary>
    /// <value>The default value is 16 MiB. At least 1.</value>
    public long InflightBytesMax { get; init; } = 16 << 20;

    /// <summary>
    /// Gets how many payload sizes the core keeps at most: 256 KiB of memory for a group with a member that is away.
    /// </summary>
    internal int EntrySizesMax { get; init; } = 65_536;
}

/// <summary>The persisted state from which a <see cref="RaftCore"/> starts. The default is that of a new
/// node.</summary>
public sealed class RaftRecovery
{
    /// <summary>Gets the persisted term and vote.</summary>
    public HardState HardState { get; init; }

    /// <summary>Gets the identity of the last entry removed by compaction; zero if none was.</summary>
    public LogId Base { get; init; }

    /// <summary>Gets the members at <see cref="Base"/>; null if they are the founders.</summary>
    public Membership? Membership { get; init; }

    /// <summary>Gets the headers of all entries after <see cref="Base"/>, in order. The core does not keep a reference
    /// to them.</summary>
    public IEnumerable<EntryHeader> Entries { get; init; } = [];

    /// <summary>
    /// Gets the index up to which entries are known to be committed, for example what the state machine's checkpoint
    /// holds.
    /// </summary>
    public LogIndex CommitIndex { get; init; }

    /// <summary>Gets this node's history in a group that moves between nodes; null for any other group.</summary>
    internal RaftPlacement? Placement { get; init; }
}
