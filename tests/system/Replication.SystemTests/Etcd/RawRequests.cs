using Etcdserverpb;
using Google.Protobuf;
using static Etcdserverpb.Compare.Types;
using static Etcdserverpb.RangeRequest.Types;

namespace Replication.SystemTests.Etcd;

/// <summary>Generates etcd requests, some of them invalid.</summary>
/// <remarks>It leaves out the intended differences, which docs/reference/etcd-mode.md lists.</remarks>
internal sealed class RawRequests(Random random)
{
    // etcd's sort keeps ties in key order only for up to 12 items.
    private static readonly byte[][] Keys =
        [[0], [0, 0], [47], [97], [97, 0], [97, 47], [97, 255], [98], [98, 98], [128], [255], [255, 255]];

    private static readonly long[] Leases = [1, 7, 1L << 40, long.MaxValue - 1];

    public long Revision { get; set; } = 1;

    public long Compacted { get; set; }

    public IMessage Next() => random.Next(100) switch
    {
        < 22 => Put(),
        < 26 => Delete(),
        < 52 => Range(mayBePast: true),
        < 78 => Txn(depth: 0, isReadOnly: false),
        < 84 => Txn(depth: 0, isReadOnly: true),
        < 90 => new LeaseGrantRequest { ID = Lease(), TTL = OneIn(10) ? long.MaxValue : random.Next(1, 5) * 10_000 },
        < 92 => new LeaseRevokeRequest { ID = Lease() },
        < 94 => new LeaseKeepAliveRequest { ID = Lease() },
        < 97 => new LeaseTimeToLiveRequest { ID = Lease(), Keys = OneIn(2) },
        < 98 => new LeaseLeasesRequest(),
        _ => new CompactionRequest { Revision = NearbyRevision(), Physical = true },
    };

    public WatchCreateRequest Watch()
    {
        WatchCreateRequest watch = new()
        {
            Key = Key(mayBeEmpty: false),
            RangeEnd = End(),
            PrevKv = OneIn(2),
            WatchId = random.Next(3),

            // At exactly the compacted revision, etcd 3.4 loses deletions.
            StartRevision = OneIn(3) ? 0 : NearbyRevision() is var start && start == Compacted ? start + 1 : start,
        };
        watch.Filters.Add(OneIn(3) ? [(WatchCreateRequest.Types.FilterType)random.Next(2)] : []);
        return watch;
    }

    private bool OneIn(int count) => random.Next(count) == 0;

    private ByteString Key(bool mayBeEmpty = true) =>
        ByteString.CopyFrom(mayBeEmpty && OneIn(100) ? [] : Keys[random.Next(Keys.Length)]);

    private ByteString End() => OneIn(3) ? ByteString.Empty : OneIn(2) ? ByteString.CopyFrom(0) : Key();

    private ByteString Value() => ByteString.CopyFrom(random.GetItems<byte>([0, 120, 255], random.Next(3)));

    private long Lease() => Leases[random.Next(Leases.Length)];

    private long NearbyRevision() => Math.Max(1, OneIn(2)
        ? random.NextInt64(Compacted, Revision + 1)
        : (OneIn(2) ? Compacted : Revision) + random.Next(-3, 3));

    private long Bound() => OneIn(8) ? Revision - random.Next(12) : 0;

    private PutRequest Put() => new()
    {
        Key = Key(),
        Value = Value(),
        Lease = OneIn(5) ? Lease() : 0,
        PrevKv = OneIn(2),
        IgnoreValue = OneIn(15),
        IgnoreLease = OneIn(12),
    };

    private DeleteRangeRequest Delete() =>
        new() { Key = Key(), RangeEnd = OneIn(2) ? End() : ByteString.Empty, PrevKv = OneIn(2) };

    private RangeRequest Range(bool mayBePast) => new()
    {
        Key = Key(),
        RangeEnd = End(),
        Limit = random.Next(-1, 4),
        Revision = mayBePast && OneIn(2) ? NearbyRevision() : 0,
        SortOrder = (SortOrder)random.Next(3),
        SortTarget = OneIn(2) ? SortTarget.Key : (SortTarget)random.Next(5),
        KeysOnly = OneIn(4),
        CountOnly = OneIn(8),
        MinModRevision = Bound(),
        MaxModRevision = Bound(),
        MinCreateRevision = Bound(),
        MaxCreateRevision = Bound(),
    };

    private TxnRequest Txn(int depth, bool isReadOnly)
    {
        int nested = 0;
        return new() { Compare = { Some(2, Condition) }, Success = { Some(4, Next) }, Failure = { Some(2, Next) } };

        RequestOp Next() => random.Next(isReadOnly ? 4 : 10) switch
        {
            0 when depth < 2 && nested++ == 0 => new() { RequestTxn = Txn(depth + 1, isReadOnly) },
            < 4 => new() { RequestRange = Range(mayBePast: isReadOnly) },
            < 9 => new() { RequestPut = Put() },
            _ => Delete() is { RangeEnd: not [0] } bounded ? new() { RequestDeleteRange = bounded } : Next(),
        };
    }

    private IEnumerable<T> Some<T>(int most, Func<T> next) =>
        Enumerable.Range(0, random.Next(most + 1)).Select(_ => next());

    private Compare Condition()
    {
        long revision = OneIn(3) ? 0 : Revision - random.Next(8);
        Compare condition = random.Next(6) switch
        {
            0 => new() { Target = CompareTarget.Version, Version = random.Next(3) },
            1 => new() { Target = CompareTarget.Create, CreateRevision = revision },
            2 => new() { Target = CompareTarget.Mod, ModRevision = revision },
            3 => new() { Target = CompareTarget.Value, Value = Value() },
            4 => new() { Target = CompareTarget.Lease, Lease = Lease() },
            _ => new() { Target = (CompareTarget)random.Next(5) },
        };
        condition.Key = Key();
        condition.RangeEnd = OneIn(3) ? End() : ByteString.Empty;
        condition.Result = (CompareResult)random.Next(4);
        return condition;
    }
}
