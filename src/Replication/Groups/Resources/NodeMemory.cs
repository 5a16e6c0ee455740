namespace Replication.Groups.Resources;

/// <summary>The memory that the groups of one node hold, and its limits. Thread-safe.</summary>
/// <param name="indexBytesMax">The quota for the keys that custom engines keep in memory.</param>
/// <param name="unwrittenBytesMax">The limit for rows that wait for a checkpoint.</param>
internal sealed class NodeMemory(long indexBytesMax = long.MaxValue, long unwrittenBytesMax = long.MaxValue)
{
    public SharedMemory Keys { get; } = new(indexBytesMax);

    public SharedMemory Unwritten { get; } = new(unwrittenBytesMax);

    /// <summary>Gets the state that each checkpoint writes in full: custom state machines and sessions.</summary>
    public SharedMemory Checkpoints { get; } = new();

    /// <summary>Gets the payloads that this node has proposed and not yet applied.</summary>
    public SharedMemory Pending { get; init; } = new();

    /// <summary>Gets the payloads that wait to be proposed.</summary>
    public SharedMemory Waiting { get; init; } = new();

    /// <summary>Gets the pending and waiting payloads of groups that have no leader, which count only here.</summary>
    public SharedMemory Leaderless { get; } = new();

    /// <summary>Gets the log entries that are in memory.</summary>
    public SharedMemory Entries { get; init; } = new();

    /// <summary>Gets the positions of retained entries in the write-ahead log.</summary>
    public SharedMemory Positions { get; init; } = new();

    /// <summary>Gets the budget for requests, responses and streams.</summary>
    public RequestMemory Requests { get; init; } = RequestMemory.Unlimited;

    /// <summary>Gets the part of <see cref="Unwritten"/> whose groups have a checkpoint in progress.</summary>
    public SharedMemory Flushing { get; } = new();

    /// <summary>Gets the client sessions, without the results that are kept on disk.</summary>
    public SharedMemory Sessions { get; init; } = new();

    /// <summary>Gets the records of stamped writes, beyond those that idle groups keep.</summary>
    public SharedMemory RecentWrites { get; init; } = new();

    /// <summary>Gets the entries that followers have not acknowledged.</summary>
    public PeerWindows Appends { get; init; } = new();

    /// <summary>Gets the forwarded writes. They wait for appends, so sharing their windows could deadlock.</summary>
    public PeerWindows Forwards { get; init; } = new();

    /// <summary>Gets the snapshot chunks that were requested and are not written yet.</summary>
    public PeerWindows Transfers { get; init; } = new();

    public PeerBacklog Received { get; init; } = new();

    public long MaxApplyingBytes { get; init; } = long.MaxValue;

    /// <summary>Gets the working memory of the entries that stores and logs are applying.</summary>
    public MemoryQueue Applying
    {
        get
        {
            if (field is null)
            {
                MemoryQueue created = new(MaxApplyingBytes) { IsPaused = () => AwaitsCheckpoints };
                Interlocked.CompareExchange(ref field, created, null);
            }

            return field;
        }
    }

    /// <summary>Gets whether no store or log may apply entries. That needs a checkpoint in progress, so rows that
    /// cannot be written, such as those of a damaged group, never stop the node for good.</summary>
    public bool AwaitsCheckpoints => Unwritten.Bytes / 2 > Unwritten.MaxBytes && Flushing.Bytes > 0;

    public long UnwrittenBytes => Unwritten.Bytes;

    public long CheckpointBytes => Checkpoints.Bytes;

    /// <summary>Tells whether a group with so many unwritten bytes must checkpoint to free memory.</summary>
    public bool MustWrite(long groupBytes) => Unwritten.IsExceededBy(groupBytes);

    /// <summary>Tells whether a log's positions take so much memory that it must not grow, even for a member that is
    /// catching up or for a repair.</summary>
    public bool MustShortenLog(long positionBytes) =>
        Positions.IsExceededBy(positionBytes) && Positions.Bytes / 4 > Positions.MaxBytes;
}
