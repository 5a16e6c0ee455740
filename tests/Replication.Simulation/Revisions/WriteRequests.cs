using System.Globalization;
using System.Text;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Revisions;

/// <summary>Draws puts, transactions, compactions and holds.</summary>
internal sealed class WriteRequests(
    SimulatedCluster cluster, StoreKeys keys, ReferenceStore reference, LeaseRequests leases)
{
    private const int MaxValueBytes = 4096;
    private const int MaxParts = 32;

    // What further conditions and puts may add to a transaction, which must fit a page of 8 KiB.
    private const int MaxAddedBytes = MaxValueBytes + 256;
    private const int PartBytes = 32;

    private static readonly byte[] CounterKey = "counter"u8.ToArray();
    private long _values;

    public static ClientRequest Compact(long revision) =>
        OnHistory("compact", revision, store => store.CompactAsync(revision));

    public static ClientRequest Hold(StoreUser user, long revision, TimeSpan duration) =>
        OnHistory("hold", revision, store => store.HoldHistoryAsync(user.Id + 1, revision, duration));

    /// <summary>Draws a put of a value that no other write has.</summary>
    public TxnOperation DrawPut(RandomStream random, TimeSpan? ttl = null, long lease = 0, int minLength = 0)
    {
        string value = (++_values).ToString(CultureInfo.InvariantCulture)
            .PadRight(Math.Max(minLength, random.Below(cluster.Config.PaddingBytes + 1)), '.');
        byte[] key = ttl is null && lease == 0 ? keys.Draw(random) : keys.DrawForLease(random);
        return TxnOperation.Put(key, Encoding.UTF8.GetBytes(value), ttl, lease);
    }

    /// <summary>Draws a put without a request id, which the leader may merge with others.</summary>
    public ClientRequest Put(StoreUser user, RandomStream random, RandomStream sizes)
    {
        TxnOperation put = DrawPut(random, minLength: new SizeDraw(sizes.Below).Length(MaxValueBytes));
        return new("txn", StoreValues.Writes([put]), SendAsync) { Key = user.Id, IsWrite = true };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            KeyValueWriteResult result = await store.TryPutAsync(put.Key, put.Value).ConfigureAwait(false);
            return Committed(user, result.Outcome, result.Reason, result.Position);
        }
    }

    public ClientRequest Transaction(StoreUser user, RandomStream random, RandomStream sizes, TimeSpan ttl)
    {
        // A run is undecided unless some lease expires with its keys, so added parts leave those alone.
        TxnOperation[] drawn = DrawWrites(random, ttl);
        (TxnCondition[] compares, TxnOperation[] puts) =
            drawn.Any(write => write.Ttl is not null || write.LeaseId != 0) ? ([], []) : DrawAddedParts(sizes);
        TxnOperation[] writes = [.. puts, .. drawn];
        TxnCondition[] conditions =
            random.Chance(0.3) ? [TxnCondition.Exists(keys.Draw(random)), .. compares] : compares;
        RangeQuery query = new(keys.DrawRange(random)) { Reverse = random.Chance(0.5), Limit = 1 + random.Below(4) };
        TxnOperation[] reads = [TxnOperation.GetRange(query with { CountOnly = true }), TxnOperation.GetRange(query)];
        KeyValueTransaction transaction = new KeyValueTransaction()
            .If(conditions)
            .Then([TxnOperation.Increment(CounterKey), .. DrawDeadline(random, ttl), .. writes, .. reads])
            .Else(reads);
        CommitOptions options = new()
        {
            Durability = random.Chance(0.1) ? WriteDurability.All : WriteDurability.Quorum,
            Session = random.Chance(0.3) ? user.Token : null,
        };
        return new("txn", StoreValues.Writes(NetEffect(writes)), SendAsync)
        {
            Key = user.Id,
            IsWrite = true,
            TakesRequestId = true,
            Allows = error => leases.IsLimit(error)
                || (error == StoreError.LeaseNotFound && writes.Any(write => write.LeaseId != 0)),
        };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId request)
        {
            TransactionResult result =
                await store.TryCommitAsync(transaction, options with { Request = request }).ConfigureAwait(false);
            StoreReply reply = Committed(user, result.Outcome, result.Reason, result.Position);
            CheckResults(result, conditions, query);
            return result.Succeeded ? reply : new() { Kind = AnswerKind.Refused };
        }
    }

    private static ClientRequest OnHistory(string name, long revision, Func<KeyValueStore, ValueTask> send)
    {
        return new(name, revision, SendAsync) { IsWrite = true, Allows = error => error == StoreError.Compacted };

        async Task<StoreReply> SendAsync(KeyValueStore store, RequestId _)
        {
            await send(store).ConfigureAwait(false);
            return new();
        }
    }

    // Conditions here compare a value, or the revision that created a key.
    private static bool Holds(TxnCondition condition, KeyValueItem? item)
    {
        int? order = condition.Target == TxnTarget.Value
            ? item?.Value.Span.SequenceCompareTo(condition.Bytes.Span)
            : (item?.CreateRevision ?? 0).CompareTo(condition.Number);
        return (condition.Comparison, order) is (TxnComparison.Equal, 0) or (TxnComparison.NotEqual, < 0 or > 0)
            or (TxnComparison.Less, < 0) or (TxnComparison.Greater, > 0);
    }

    private static StoreReply Committed(
        StoreUser user, WriteOutcome outcome, RejectReason reason, StorePosition position) =>
        outcome == WriteOutcome.Committed
            ? new(position.Revision, () => user.Observe(position))
            : throw new WriteFailedException(outcome, reason);

    // Conditions of which at most one fails now, or puts, or nothing.
    private (TxnCondition[] Compares, TxnOperation[] Puts) DrawAddedParts(RandomStream random)
    {
        SizeDraw sizes = new(random.Below);
        int[] parts = [.. Enumerable.Range(0, sizes.Count(MaxParts))];
        int failing = random.Chance(0.3) ? sizes.Position(parts.Length) : -1;
        IEnumerable<TxnCondition> compares = parts.Select(at => DrawCompare(random, holds: at != failing));
        IEnumerable<TxnOperation> puts =
            parts.Select(_ => TxnOperation.Put(keys.DrawWithoutLease(random), DrawPut(random).Value));
        return random.Below(4) switch
        {
            < 2 => (Fit(compares, compare => compare.Key.Length + compare.Bytes.Length), []),
            2 => ([], Fit(puts, put => put.Key.Length + put.Value.Length)),
            _ => ([], []),
        };

        static T[] Fit<T>(IEnumerable<T> drawn, Func<T, int> bytesOf)
        {
            int bytes = 0;
            return [.. drawn.TakeWhile(part => (bytes += PartBytes + bytesOf(part)) <= MaxAddedBytes)];
        }
    }

    // A near miss tests something only if it is near the current value, which a client seldom knows.
    private TxnCondition DrawCompare(RandomStream random, bool holds)
    {
        byte[] key = keys.Draw(random);
        if (reference.ItemAt(key, long.MaxValue) is not { } item)
        {
            return holds ? TxnCondition.Absent(key) : TxnCondition.Value(key, TxnComparison.NotEqual, "");
        }

        string value = Encoding.UTF8.GetString(item.Value.Span);
        string operand = random.Chance(0.3) ? value : new SizeDraw(random.Below).NearMiss(value);
        TxnCondition[] fitting =
        [
            .. Enum.GetValues<TxnComparison>().Select(comparison => TxnCondition.Value(key, comparison, operand))
                .Where(condition => Holds(condition, item) == holds),
        ];
        return fitting[random.Below(fitting.Length)];
    }

    // These keys are hidden from the checkers, and the reference store checks when they are deleted.
    private TxnOperation[] DrawDeadline(RandomStream random, TimeSpan ttl) => reference.IsUpgraded && random.Chance(0.1)
        ? [TxnOperation.PutUntil($"deadline/{random.Below(16)}", "", reference.LogTime + ttl)]
        : [];

    // The last write is a put, whose value identifies the transaction.
    private TxnOperation[] DrawWrites(RandomStream random, TimeSpan ttl) => random.Below(8) switch
    {
        0 => [TxnOperation.DeleteRange(keys.DrawRange(random)), DrawPut(random)],
        1 => [DrawPut(random), TxnOperation.Delete(keys.Draw(random)), DrawPut(random)],
        2 or 3 => [DrawPut(random, ttl)],
        4 or 5 => [DrawPut(random, lease: leases.Draw(random)), DrawPut(random, lease: leases.Draw(random))],
        _ => [DrawPut(random), DrawPut(random), DrawPut(random)],
    };

    // The checkers take one put or delete per key.
    private IEnumerable<TxnOperation> NetEffect(TxnOperation[] writes) => writes
        .SelectMany(write => write.Query is { } all ? keys.In(all.Range).Select(k => TxnOperation.Delete(k)) : [write])
        .Reverse().DistinctBy(write => Convert.ToHexString(write.Key.Span));

    // The history has no place for conditions, or for reads inside a transaction.
    private void CheckResults(TransactionResult result, TxnCondition[] conditions, RangeQuery query)
    {
        long revision = result.Revision;
        long before = result.Succeeded ? revision - 1 : revision;
        bool holds = conditions.All(condition => Holds(condition, reference.ItemAt(condition.Key.ToArray(), before)));
        Require(result.Succeeded == holds, "took the wrong branch");
        Require(!holds || result.Results[0].Number == reference.ItemAt(CounterKey, revision)?.ChangeCount,
            "returned a wrong sum");
        KeyValueItem[] all =
            [.. keys.In(query.Range).Select(key => reference.ItemAt(key, revision)).OfType<KeyValueItem>()];
        Require(result.Results[^2].Count == all.Length, $"did not count {all.Length} keys");
        Require(
            result.Results[^1].Items.Select(Fields)
                .SequenceEqual((query.Reverse ? Enumerable.Reverse(all) : all).Take(query.Limit).Select(Fields)),
            "read other items than that revision has");
        cluster.Probes.Reached(result.Succeeded ? Probe.TransactionCommitted : Probe.ElseBranchTaken);
        if (holds && conditions.Any(each => each is { Comparison: not TxnComparison.Equal, Bytes.Length: > 1024 }))
        {
            cluster.Probes.Reached(Probe.LongNearMissCompared);
        }

        static (ulong, long, long, long, long) Fields(KeyValueItem item) =>
            (StateHash.Of(item.Value.Span), item.CreateRevision, item.ModRevision, item.ChangeCount, item.LeaseId);

        void Require(bool isRight, string otherwise)
        {
            if (!isRight)
            {
                cluster.Violate("transaction-results", $"the transaction at revision {revision} {otherwise}");
            }
        }
    }
}
