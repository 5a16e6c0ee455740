using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>What one turn wants durable: travels to the log's writer, and comes back to the executor when it is
/// durable.</summary>
/// <remarks>One object is in one inbox at a time, and is used again after it came back.</remarks>
internal sealed class PersistBatch : ExecutorItem
{
    private readonly IInbox _home;
    private readonly List<Segment> _segments = [];
    private Exception? _error;

    /// <summary>Creates a batch.</summary>
    /// <param name="home">The inbox of the executor that fills it.</param>
    public PersistBatch(IInbox home)
    {
        _home = home;
        Wal.Completed = OnCompleted;
    }

    public WalBatch Wal { get; init; } = new();

    /// <summary>Gets or sets when it was handed over.</summary>
    public Instant HandedOverAt { get; set; }

    /// <summary>Gets or sets whether the disk is so slow that its flush should not keep the next one waiting.</summary>
    public bool MayOverlap { get; set; }

    /// <summary>Gets or sets what its turn received from peers, which stays in memory until the flush.</summary>
    public long ReceivedBytes { get; set; }

    /// <summary>Creates a batch that only makes the writer flush, and does not come back.</summary>
    public static PersistBatch Empty(IInbox writer) => new(writer) { Wal = new WalBatch() };

    /// <summary>Notes what a step wants persisted; its entries are the last operations of the batch.</summary>
    /// <param name="writer">The writer of the step's group.</param>
    /// <param name="sequence">The step's persist sequence.</param>
    /// <param name="count">How many entries.</param>
    public void AddSegment(GroupLogWriter writer, long sequence, int count) =>
        _segments.Add(new Segment(writer, sequence, count, Wal.Span.Length - count));

    public override void Deliver(GroupExecutor executor)
    {
        if (_error is not null)
        {
            throw new Replication.StorageFailedException($"The write-ahead log failed: {_error.Message}", _error);
        }

        executor.Turn.Metrics.Flushed(executor.Turn.Now - HandedOverAt);
        executor.Turn.Disk.Flushes.Completed(executor.Turn.Now, executor.Turn.Now - HandedOverAt);
        foreach (Segment segment in _segments)
        {
            for (int i = segment.FirstOperation; i < segment.FirstOperation + segment.Count; i++)
            {
                segment.Writer.Written(Wal.Span[i], Wal.Locations[i]);
            }

            segment.Writer.Flushed(segment.Sequence);
        }

        _segments.Clear();
        Wal.Clear();
        executor.Recycle(this);
    }

    private void OnCompleted(WalBatch batch, Exception? error)
    {
        _error = error;
        _home.Post(this);
    }

    private readonly record struct Segment(GroupLogWriter Writer, long Sequence, int Count, int FirstOperation);
}
