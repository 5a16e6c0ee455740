using System.Collections.Immutable;
using Replication.Kv.EtcdMode;
using Replication.Testing.Simulation.Randomness;
using static Replication.Tests.StateMachines.TestReplica;
using State = System.Collections.Immutable.ImmutableSortedDictionary<string, Replication.KeyValueItem>;

namespace Replication.Tests.Kv.EtcdMode;

/// <summary>Draws requests and predicts their results from a copy of every revision. Leases 1 and 2 exist.</summary>
internal sealed class EtcdModel(Random random, int maxBytes = 16 << 10)
{
    private const int MaxParts = 64;

    private static readonly State Empty =
        ImmutableSortedDictionary.Create<string, KeyValueItem>(StringComparer.Ordinal);

    private readonly SizeDraw _sizes = new(random.Next);
    private readonly string[] _keys = new SizeDraw(random.Next).Keys(12, Math.Min(maxBytes, 4096));
    private readonly List<State> _revisions = [Empty, Empty];
    private readonly List<string> _written = [];
    private readonly List<EtcdRefusal> _refusals = [];
    private State _state = Empty;
    private bool _writes;

    public int Revision => _revisions.Count - 1;

    public long Compacted { get; set; }

    private long Reached => Revision + Math.Sign(_written.Count);

    public static string Describe(EtcdResult result) =>
        $"{result.Refusal} @{result.Revision} #{result.Count} {result.HasMore} {result.Succeeded} "
        + string.Concat(result.Items.Select(item => $"<{Text(item.Key)}={Text(item.Value)} {item.CreateRevision} "
            + $"{item.ModRevision} {item.ChangeCount} {item.LeaseId}>"))
        + $"[{string.Join(", ", result.Results.Select(Describe))}]";

    /// <summary>Draws and applies a request that changes no key twice.</summary>
    public (EtcdOperation Request, string Expected) Next(bool isLogged)
    {
        while (true)
        {
            EtcdOperation request = Draw(depth: 0);
            (_state, _writes) = (_revisions[^1], isLogged || request.Flatten().Any(op => op is EtcdPut or EtcdDelete));
            _written.Clear();
            _refusals.Clear();
            RefuseIf(request is EtcdPut { KeepsLease: false, Lease: > 2 }, EtcdRefusal.LeaseNotFound);
            EtcdResult result = Run(request);
            if (_written.Distinct().Count() == _written.Count)
            {
                _revisions.AddRange(_refusals is [] && _written is not [] ? [_state] : []);
                return (request, Describe(_refusals is [var first, ..] ? new() { Refusal = first } : result));
            }
        }
    }

    public EtcdOperation Draw(int depth) => random.Next(depth < 3 ? 14 : 10) switch
    {
        < 5 => new EtcdPut(Key(), Value())
        {
            Lease = Rarely(4),
            ReturnsPrevious = OneIn(2),
            KeepsValue = OneIn(10),
            KeepsLease = OneIn(10),
        },
        5 => new EtcdDelete(Keys()) { ReturnsPrevious = OneIn(2) },
        < 10 => new EtcdRange(Keys())
        {
            Revision = RarelyRecent(),
            Limit = random.Next(-1, 4),
            SortBy = OneIn(3) ? default : (EtcdSortTarget)random.Next(5),
            Order = (EtcdSortOrder)random.Next(3),
            KeysOnly = OneIn(4),
            CountOnly = OneIn(8),
            Modified = new(RarelyRecent(), RarelyRecent()),
            Created = new(RarelyRecent(), RarelyRecent()),
        },
        _ => new EtcdTransaction(Conditions(), Branch(5, depth + 1), Branch(4, depth + 1)),
    };

    private static KeyValueItem[] Within(State state, EtcdKeys keys) => [.. state.Values.Where(item =>
        keys.End.IsEmpty ? Order(item.Key, keys.Key) == 0
        : Order(item.Key, keys.Key) >= 0 && (Text(keys.End) == "\0" || Order(item.Key, keys.End) < 0))];

    private static int Order(ReadOnlyMemory<byte> left, ReadOnlyMemory<byte> right) =>
        left.Span.SequenceCompareTo(right.Span);

    private static T[] Repeat<T>(int count, Func<T> draw) => [.. Enumerable.Range(0, count).Select(_ => draw())];

    private static bool IsIn(long revision, RevisionFilter filter) =>
        !(filter.Min != 0 && revision < filter.Min) && !(filter.Max != 0 && revision > filter.Max);

    private EtcdResult Run(EtcdOperation request)
    {
        if (request is EtcdTransaction transaction)
        {
            bool holds = transaction.Conditions.All(Holds);
            EtcdResult[] results = [.. (holds ? transaction.Then : transaction.Else).Select(Run)];
            return new() { Succeeded = holds, Results = results, Revision = Reached };
        }

        if (request is EtcdDelete delete)
        {
            KeyValueItem[] gone = Within(_state, delete.Keys);
            _written.AddRange(gone.Select(item => Text(item.Key)));
            _state = _state.RemoveRange(gone.Select(item => Text(item.Key)));
            return new() { Revision = Reached, Count = gone.Length, Items = delete.ReturnsPrevious ? gone : [] };
        }

        return request is EtcdPut put ? Write(put) : Read((EtcdRange)request);
    }

    private EtcdResult Write(EtcdPut put)
    {
        bool exists = _state.TryGetValue(Text(put.Key), out KeyValueItem old);
        RefuseIf(!exists && (put.KeepsValue || put.KeepsLease), EtcdRefusal.KeyNotFound);
        RefuseIf(put is { KeepsLease: false, Lease: > 2 }, EtcdRefusal.LeaseNotFound);
        _written.Add(Text(put.Key));
        _state = _state.SetItem(Text(put.Key), new()
        {
            Key = put.Key,
            Value = put.KeepsValue ? old.Value : put.Value,
            CreateRevision = exists ? old.CreateRevision : Reached,
            ModRevision = Reached,
            ChangeCount = old.ChangeCount + 1,
            LeaseId = put.KeepsLease ? old.LeaseId : put.Lease,
        });
        return new() { Revision = Reached, Items = exists && put.ReturnsPrevious ? [old] : [] };
    }

    private EtcdResult Read(EtcdRange range)
    {
        int at = (int)range.Revision;
        RefuseIf(at > Revision, EtcdRefusal.FutureRevision);
        RefuseIf(at > 0 && at < Compacted, EtcdRefusal.Compacted);
        RefuseIf(at > 0 && at < Revision && _writes, EtcdRefusal.PastReadInWrite);
        KeyValueItem[] all = Within(at > 0 && at <= Revision ? _revisions[at] : _state, range.Keys);
        int limit = range.Limit > 0 ? (int)range.Limit : all.Length;
        bool isPlain = range is { Order: EtcdSortOrder.None, Modified: (0, 0), Created: (0, 0) };
        KeyValueItem[] found =
        [
            .. all.Take(range.CountOnly ? 0 : isPlain ? limit + 1 : all.Length)
                .Where(item => IsIn(item.ModRevision, range.Modified) && IsIn(item.CreateRevision, range.Created))
                .OrderBy(item => range.Order == EtcdSortOrder.Descending ? -Rank(item) : Rank(item))
                .Select(item => range.KeysOnly ? item with { Value = default } : item),
        ];
        return new()
        {
            Revision = Reached,
            Count = all.Length,
            Items = [.. found.Take(limit)],
            HasMore = found.Length > limit,
        };

        long Rank(KeyValueItem item) => new[]
        {
            all.Count(other => Order(other.Key, item.Key) < 0), item.ChangeCount, item.CreateRevision, item.ModRevision,
            all.Count(other => Order(other.Value, item.Value) < 0),
        }[(int)range.SortBy];
    }

    private bool Holds(EtcdCondition condition)
    {
        KeyValueItem[] items = Within(_revisions[^1], condition.Keys);
        return (items is not [] || condition.Target != TxnTarget.Value) && items.DefaultIfEmpty().All(item =>
        {
            long[] numbers = [0, item.ModRevision, item.CreateRevision, item.ChangeCount, item.LeaseId];
            long order = condition.Target == TxnTarget.Value
                ? Order(item.Value, condition.Value)
                : numbers[(int)condition.Target] - condition.Number;
            return new[] { order == 0, order != 0, order < 0, order > 0 }[(int)condition.Comparison];
        });
    }

    private void RefuseIf(bool isRefused, EtcdRefusal refusal) => _refusals.AddRange(isRefused ? [refusal] : []);

    // All but one of them hold, so that the one decides.
    private EtcdCondition[] Conditions()
    {
        List<EtcdCondition> conditions = [.. Repeat(_sizes.Length(MaxParts), Condition).Where(Holds)];
        conditions.InsertRange(_sizes.Position(conditions.Count + 1), OneIn(3) ? [] : [Condition()]);
        return [.. conditions];
    }

    private EtcdCondition Condition()
    {
        EtcdKeys keys = Keys();
        string stored = Text(_revisions[^1].GetValueOrDefault(Text(keys.Key)).Value);
        return new(
            keys, OneIn(3) ? TxnTarget.Value : (TxnTarget)random.Next(5), (TxnComparison)random.Next(4),
            OneIn(2) ? random.Next(3) : Revision - random.Next(5), Bytes(OneIn(3) ? stored : _sizes.NearMiss(stored)));
    }

    // Many writes would change a key twice, so a long branch consists mostly of reads.
    private EtcdOperation[] Branch(int below, int depth) =>
    [
        .. Repeat(OneIn(8) ? _sizes.Length(MaxParts) : 0, () => new EtcdRange(new EtcdKeys(Key()))),
        .. Repeat(random.Next(below), () => Draw(depth)),
    ];

    private EtcdKeys Keys() => new(Key(), OneIn(2) ? default : OneIn(2) ? Bytes("\0") : Key());

    private ReadOnlyMemory<byte> Key() => Bytes(_keys[random.Next(_keys.Length)]);

    private ReadOnlyMemory<byte> Value() => Bytes(_sizes.Text(maxBytes));

    private bool OneIn(int count) => random.Next(count) == 0;

    private long Rarely(int below) => OneIn(6) ? random.Next(below) : 0;

    private long RarelyRecent() => OneIn(6) ? Revision + 1 - random.Next(12) : 0;
}
