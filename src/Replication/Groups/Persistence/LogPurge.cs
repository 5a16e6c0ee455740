using System.Collections.Immutable;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Wal;

namespace Replication.Groups.Persistence;

/// <summary>Purges the write-ahead log once it holds records of a purged, removed or freed replica.</summary>
/// <remarks>A <em>mark</em> stands for one such event in a group. The marks follow from durable state, and
/// <see cref="PurgedFile"/> has those that are done, so a start resumes the others. A background thread calls
/// <see cref="Run"/>. The other members are thread-safe.</remarks>
/// <param name="log">The log.</param>
/// <param name="files">The data directory.</param>
/// <param name="executors">The inboxes of all executors.</param>
/// <param name="listMarks">Lists the marks of the replicas that no longer need those records.</param>
/// <param name="reserveBytes">The free space below which the node rejects writes.</param>
internal sealed class LogPurge(
    WriteAheadLog log, IFileSystem files, IReadOnlyList<IInbox> executors,
    Func<IEnumerable<KeyValuePair<GroupId, long>>> listMarks, long reserveBytes)
{
    private const long MinFreeBytes = 1 << 20;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // A purge writes up to a segment and copies all live entries, so those that nobody waits for are batched.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinInterval = TimeSpan.FromMinutes(1);

    private volatile ImmutableDictionary<GroupId, long> _done = PurgedFile.Read(files);
    private volatile bool _isAwaited;
    private volatile bool _lacksSpace;
    private Round? _round;
    private Instant _checkAt;
    private Instant _restUntil;
    private Instant? _dueAt;

    /// <summary>Gets whether the log is a built-in one, whose files are known.</summary>
    public bool IsSupported => log.Purge.IsSupported;

    /// <summary>Gets whether the last attempt found too little free space.</summary>
    public bool LacksSpace => _lacksSpace;

    /// <summary>Gets the mark of a replica that has finished a purge and dropped the entries before it; otherwise null.
    /// </summary>
    public static long? MarkOf(ReplicaGroup replica, ManifestStore? tables) =>
        tables?.Current.PurgedIndex is > 0 and long index && replica.Status.Raft.CompactedIndex.Value >= index - 1
            ? index
            : null;

    /// <summary>Gets the mark of a removed or freed replica. A group can be freed again in a later generation.
    /// </summary>
    public static long MarkOf(GroupRecord gone) => gone.IsRemoved ? -1 : -2 - gone.Generation;

    public bool HasPurged(GroupId group, long mark) => _done.TryGetValue(group, out long done) && done == mark;

    /// <summary>Has the next <see cref="Run"/> begin what is due, without the usual delay.</summary>
    public void Hasten() => _isAwaited = true;

    /// <summary>Begins or finishes a purge, if that is due.</summary>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public void Run(Instant now)
    {
        if (_round is { } round)
        {
            Finish(round, now);
        }
        else if (IsSupported && (_isAwaited || now >= _checkAt))
        {
            (bool isAwaited, _isAwaited, _checkAt) = (_isAwaited, false, now + CheckInterval);
            KeyValuePair<GroupId, long>[] marks = [.. listMarks().Where(each => !HasPurged(each.Key, each.Value))];
            _dueAt = marks is [] ? null : _dueAt ?? Instant.Max(now + BatchDelay, _restUntil);
            if (marks is not [] && (isAwaited
                || (now >= _dueAt && files.GetFreeBytes() > reserveBytes + (2 * log.Purge.SegmentBytes))))
            {
                _round = new(log.Purge, marks);
                _round.Begin(executors);
            }
        }
    }

    private void Finish(Round round, Instant now)
    {
        if (!round.IsFlushed || round.End > log.Purge.DeletedBelow)
        {
            return;
        }

        _lacksSpace = round.End is null || files.GetFreeBytes() < Math.Min(MinFreeBytes, log.Purge.SegmentBytes);
        if (!_lacksSpace)
        {
            ImmutableDictionary<GroupId, long> done = _done.SetItems(round.Marks);
            PurgedFile.Write(files, done);
            _done = done;
        }

        (_round, _dueAt, _restUntil) = (null, null, now + MinInterval);
    }

    private sealed class Round(WalPurge purge, KeyValuePair<GroupId, long>[] marks)
    {
        private volatile bool _isFlushed;
        private int _executorsLeft;

        public KeyValuePair<GroupId, long>[] Marks => marks;

        public bool IsFlushed => _isFlushed;

        /// <inheritdoc cref="WalPurge.LastEnd"/>
        public long? End { get; private set; }

        // An executor's current turn may still add such records, so the request follows a later turn of each.
        public void Begin(IReadOnlyList<IInbox> executors)
        {
            _executorsLeft = executors.Count;
            foreach (IInbox executor in executors)
            {
                executor.Post(new Barrier(this));
            }
        }

        public void Passed(GroupExecutor executor)
        {
            if (Interlocked.Decrement(ref _executorsLeft) == 0)
            {
                WalBatch batch = new() { EndsSegment = true, Completed = (_, error) => Flushed(executor, error) };
                executor.PersistAlone(new PersistBatch(executor.Turn.Home) { Wal = batch });
            }
        }

        private void Flushed(GroupExecutor executor, Exception? error)
        {
            if (error is not null)
            {
                executor.Turn.Home.Post(new Failure(error));
                return;
            }

            End = purge.LastEnd;
            _isFlushed = true;
        }
    }

    private sealed class Barrier(Round round) : ExecutorItem
    {
        public override void Deliver(GroupExecutor executor) => round.Passed(executor);
    }

    private sealed class Failure(Exception error) : ExecutorItem
    {
        public override void Deliver(GroupExecutor executor) =>
            throw new StorageFailedException($"The write-ahead log failed: {error.Message}", error);
    }
}
