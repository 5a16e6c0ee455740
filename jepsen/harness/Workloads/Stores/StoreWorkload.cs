using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>Records the transactions, reads and change feed that <see cref="StoreCheck"/> needs.</summary>
internal abstract class StoreWorkload : IWorkload
{
    private const int SharedKeys = 6;
    private const int RecentPositions = 500;
    private static readonly TimeSpan PrepareTimeout = TimeSpan.FromSeconds(60);
    private readonly List<StorePosition> _acknowledged = [];
    private StorePosition _feedPosition;
    private long _lastValue;

    public abstract string Model { get; }

    public virtual bool CanResume => true;

    /// <summary>Gets the range of all checked keys.</summary>
    protected static KeyRange AllKeys { get; } = KeyRange.Prefix("s/");

    /// <summary>Waits for revisions, and holds the history so that the whole feed can be read at the end.</summary>
    public async Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        long deadline = Environment.TickCount64 + (long)PrepareTimeout.TotalMilliseconds;
        while (true)
        {
            try
            {
                _feedPosition = (await client.Store.ReadRangeAsync(new(AllKeys), default, cancellationToken)).Position;
                await client.Store.HoldHistoryAsync(
                    1, Math.Max(1, _feedPosition.Revision), TimeSpan.FromDays(1), cancellationToken);
                if (_feedPosition.Revision > 0)
                {
                    _acknowledged.Add(_feedPosition);
                    return;
                }
            }
            catch (ReplicationException) when (Environment.TickCount64 < deadline)
            {
                await Task.Delay(100, cancellationToken);
            }
        }
    }

    public abstract Task StepAsync(WorkloadClient client, CancellationToken cancellationToken);

    public abstract Verdict? Coverage(History history);

    public virtual async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        long failures = client.Unsuccessful;
        KeyValuePage? last = await ScanAsync(client, AllKeys, ReadConsistency.Linearizable, null, cancellationToken);
        while (_feedPosition.Revision < last?.Revision && client.Unsuccessful == failures)
        {
            ChangeQuery query = new ChangeQuery(AllKeys) { IncludePrevious = true, MaxBytes = 32 << 10 }
                .ContinueAfter(_feedPosition);
            await client.ReadAsync("feed", default, async () =>
            {
                ChangeBatch batch = await client.Store.ReadChangesAsync(query, cancellationToken);
                _feedPosition = batch.Position;
                return new Answer(StoreValues.Result(batch), batch.Node.Value);
            }, StoreValues.Query(query));
        }
    }

    /// <summary>Treats the store as one object, because every result depends on its revision.</summary>
    public IEnumerable<Access> AccessesOf(Operation operation) => operation.F switch
    {
        "read" or "watch" or "lease" => [new Access(default, IsRead: true)],
        "txn" or "grant" or "keep-alive" or "revoke" => [new Access(default, IsRead: false)],
        _ => [],
    };

    protected static string SharedKey(SplitMix64 random) => $"s/{random.Next(0, SharedKeys)}";

    /// <summary>Reads a range. Returns null if the read failed.</summary>
    protected static async Task<KeyValuePage?> ScanAsync(
        WorkloadClient client, KeyRange range, ReadConsistency level, ReadSession? session,
        CancellationToken cancellationToken)
    {
        KeyValuePage? page = null;
        await client.ReadAsync("read", session?.Id ?? default, async () =>
        {
            page = await client.Store.ReadRangeAsync(
                new RangeQuery(range) { Reverse = client.Random.Next(0, 2) == 0 },
                level.WithToken(session?.Token ?? SessionToken.Empty), cancellationToken);
            session?.Merge(page.SessionToken);
            return new Answer(StoreValues.Result(page), page.Node.Value);
        }, StoreValues.Read(range, level));
        return page;
    }

    protected byte[] UniqueValue() => Keys.Bytes(Interlocked.Increment(ref _lastValue));

    /// <summary>Picks the position of a recent write; in half of the cases, the latest.</summary>
    protected StorePosition RecentPosition(SplitMix64 random)
    {
        lock (_acknowledged)
        {
            int age = random.Next(0, 2) * random.Next(0, Math.Min(_acknowledged.Count, RecentPositions));
            return _acknowledged[^(age + 1)];
        }
    }

    /// <summary>Puts one shared key, and puts or deletes up to two more.</summary>
    protected Task WriteSharedAsync(WorkloadClient client, ReadSession? session, CancellationToken cancellationToken)
    {
        SplitMix64 random = client.Random;
        TxnOperation[] writes =
        [
            .. Enumerable.Range(0, random.Next(1, 4)).Select(_ => SharedKey(random)).Distinct().Select((key, i) =>
                i > 0 && random.Next(0, 3) == 0 ? TxnOperation.Delete(key) : TxnOperation.Put(key, UniqueValue())),
        ];
        return WriteAsync(client, writes, session, cancellationToken);
    }

    protected Task WriteAsync(
        WorkloadClient client, TxnOperation[] writes, ReadSession? session, CancellationToken cancellationToken) =>
        client.WriteAsync("txn", session?.Id ?? default, StoreValues.Writes(writes), async () =>
        {
            (WriteOutcome outcome, RejectReason reason, StorePosition position) =
                await CommitAsync(client, writes, session?.Token, cancellationToken);
            if (outcome == WriteOutcome.Committed)
            {
                session?.Merge(SessionToken.At(position));
                lock (_acknowledged)
                {
                    _acknowledged.Add(position);
                }
            }

            return new Receipt(outcome, position.Revision, position.Revision, reason.ToString());
        });

    private static async Task<(WriteOutcome, RejectReason, StorePosition)> CommitAsync(
        WorkloadClient client, TxnOperation[] writes, SessionToken? token, CancellationToken cancellationToken)
    {
        // Plain puts can share a log entry, and must still get a revision each.
        if (writes is [{ LeaseId: 0, Ttl: null } only])
        {
            KeyValueWriteResult put = await client.Store.TryPutAsync(only.Key, only.Value, default, cancellationToken);
            return (put.Outcome, put.Reason, put.Position);
        }

        TransactionResult result = await client.Store.TryCommitAsync(
            new KeyValueTransaction().Then(writes), new CommitOptions { Session = token }, cancellationToken);
        return (result.Outcome, result.Reason, result.Position);
    }
}
