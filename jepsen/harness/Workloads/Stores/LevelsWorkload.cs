using System.Collections.Concurrent;
using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>Transactions, and gets and scans at every read level, in sessions that move between nodes.</summary>
internal sealed class LevelsWorkload(ReadConsistency strongest) : StoreWorkload
{
    private const int SharedSessions = 32;

    // Shorter than a fault, so that a client of an isolated node tries several levels during it.
    private static readonly TimeSpan PinnedReadTimeout = TimeSpan.FromMilliseconds(1200);
    private static readonly int[] BoundsMilliseconds = [5, 50, 500, 2000];
    private static readonly ReadLevel[] WeakLevels =
    [
        ReadLevel.Session, ReadLevel.BoundedStaleness, ReadLevel.Snapshot, ReadLevel.ConsistentPrefix,
        ReadLevel.Eventual,
    ];

    // An isolated node can serve these, in a session that has seen no other node.
    private static readonly ReadConsistency[] LocalLevels =
    [
        ReadConsistency.Session(), ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(10)),
        ReadConsistency.ConsistentPrefix, ReadConsistency.Eventual,
    ];

    private readonly ConcurrentDictionary<int, ReadSession> _sessions = [];

    public override string Model => "store-reads";

    public override async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        foreach (ReadConsistency local in client.Targets.IsPinned ? LocalLevels : [])
        {
            await ReadAsync(client, local, Session(SharedSessions + client.Number), cancellationToken);
        }

        SplitMix64 random = client.Random;
        ReadSession session = Session(random.Next(0, SharedSessions));
        if (random.Next(0, 100) < (client.Targets.IsPinned ? 2 : 50))
        {
            await WriteSharedAsync(client, session, cancellationToken);
            await ReadAsync(client, ReadConsistency.Session(), session, cancellationToken);
            return;
        }

        ReadConsistency level = AnyLevel(random);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(client.Targets.IsPinned ? PinnedReadTimeout : Timeout.InfiniteTimeSpan);
        await ReadAsync(
            client, random.Next(0, 3) == 0 ? level.WithFallback(AnyLevel(random)) : level, session, limit.Token);
    }

    /// <summary>Requires each weak level to fail the linearizability checker, and the strong one to pass it.</summary>
    public override Verdict Coverage(History history)
    {
        ReadLevel[] fresh =
            [.. WeakLevels.Where(level => StoreCheck.AsLinearizable(history, level).Validity != Validity.Invalid)];
        Verdict strong = StoreCheck.AsLinearizable(history, strongest.Level);
        return strong.Validity != Validity.Valid ? strong
            : fresh.Length > 0 ? Verdict.Unknown($"Did not fail the linearizability check: {string.Join(", ", fresh)}.")
            : Verdict.Valid($"{strongest.Level} passes the linearizability check; "
                + $"{string.Join(", ", WeakLevels)} each fail it.");
    }

    private static Task ReadAsync(
        WorkloadClient client, ReadConsistency level, ReadSession session, CancellationToken cancellationToken)
    {
        if (client.Random.Next(0, 2) == 0)
        {
            return ScanAsync(client, AllKeys, level, session, cancellationToken);
        }

        byte[] key = Keys.Bytes(SharedKey(client.Random));
        return client.ReadAsync("read", session.Id, async () =>
        {
            KeyValueReadResult read =
                await client.Store.GetAsync(key, level.WithToken(session.Token), cancellationToken);
            session.Merge(read.SessionToken);
            return Answer.Of(read, StoreValues.Result(key, read));
        }, StoreValues.Read(KeyRange.Key(key), level));
    }

    private ReadSession Session(int id) => _sessions.GetOrAdd(id, key => new ReadSession(key));

    private ReadConsistency AnyLevel(SplitMix64 random)
    {
        TimeSpan bound = TimeSpan.FromMilliseconds(BoundsMilliseconds[random.Next(0, BoundsMilliseconds.Length)]);
        StorePosition recent = RecentPosition(random);
        return random.Next(0, 12) switch
        {
            0 => strongest,
            1 => ReadConsistency.ConsistentPrefix,
            2 => ReadConsistency.Eventual,
            3 => ReadConsistency.Snapshot(recent.Revision, recent.HistoryId),
            4 => ReadConsistency.Snapshot(recent.Timestamp),

            // Often ahead of the log, so that later writes must be stamped above it.
            5 => ReadConsistency.Snapshot(
                HybridTimestamp.FromUnixMilliseconds(recent.Timestamp.UnixMilliseconds + random.Next(1, 30))),
            6 => ReadConsistency.SnapshotNewest(bound),
            7 or 8 => ReadConsistency.BoundedStaleness(bound),
            _ => ReadConsistency.Session(),
        };
    }
}
