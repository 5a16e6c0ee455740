namespace Replication.SystemTests.Differential;

/// <summary>Generates requests that both etcd and this store accept.</summary>
internal sealed class RandomRequests(Random random)
{
    private static readonly byte[] Alphabet = [0, 1, 0x61, 0x80, 0xff];

    /// <summary>Gets the lease ids that requests use. Some are revoked.</summary>
    public List<long> Leases { get; } = [0];

    public byte[] Key() => random.GetItems(Alphabet, random.Next(1, 4));

    public byte[] Value() => random.GetItems(Alphabet, random.Next(random.Next(50) == 0 ? 20_000 : 3));

    public KeyRange Range()
    {
        (byte[] from, byte[] to) = (Key(), Key());
        return random.Next(8) switch
        {
            0 => KeyRange.All,
            1 => KeyRange.Key(from),
            2 => new KeyRange(from, ""),
            < 6 when from.AsSpan().SequenceCompareTo(to) < 0 => new KeyRange(from, to),
            _ => KeyRange.Prefix(from),
        };
    }

    public RangeQuery Query() => new(Range())
    {
        Limit = random.Next(2) == 0 ? 1000 : random.Next(1, 8),
        Reverse = random.Next(2) == 0,
        KeysOnly = random.Next(4) == 0,
        CountOnly = random.Next(5) == 0,
    };

    public KeyValueTransaction Transaction(long revision) => new KeyValueTransaction()
        .If([.. Enumerable.Range(0, random.Next(3)).Select(_ => Condition(revision))]).Then(Branch(1)).Else(Branch(0));

    // etcd refuses a branch that puts a key twice, or puts and deletes it.
    private static bool Conflicts(TxnOperation put, TxnOperation other) =>
        put.Kind == TxnOperationKind.Put && other.Kind is not (TxnOperationKind.Get or TxnOperationKind.GetRange)
        && (other.Query?.Range ?? KeyRange.Key(other.Key)).Contains(put.Key.Span);

    private long Lease() => random.Next(3) > 0 ? 0 : Leases[^Math.Min(Leases.Count, random.Next(10) == 0 ? 2 : 1)];

    private TxnCondition Condition(long revision)
    {
        TxnComparison comparison = (TxnComparison)random.Next(4);
        long recent = random.Next(4) == 0 ? 0 : Math.Max(0, revision - random.Next(10));
        return random.Next(5) switch
        {
            0 => TxnCondition.Value(Key(), comparison, Value()),
            1 => TxnCondition.ModRevision(Key(), comparison, recent),
            2 => TxnCondition.CreateRevision(Key(), comparison, recent),
            3 => TxnCondition.ChangeCount(Key(), comparison, random.Next(4)),
            _ => TxnCondition.Lease(Key(), comparison, Lease()),
        };
    }

    private TxnOperation[] Branch(int minLength)
    {
        List<TxnOperation> operations = [];
        for (int left = random.Next(minLength, 8); left > 0; left--)
        {
            TxnOperation next = random.Next(20) switch
            {
                0 => TxnOperation.DeleteRange(Range()),
                < 3 => TxnOperation.Delete(Key()),
                < 6 => TxnOperation.Get(Key()),
                < 10 => TxnOperation.GetRange(Query()),
                _ => TxnOperation.Put(Key(), Value(), leaseId: Lease()),
            };
            if (!operations.Any(other => Conflicts(next, other) || Conflicts(other, next)))
            {
                operations.Add(next);
            }
        }

        return [.. operations];
    }
}
