using Replication.Testing.Simulation.Randomness;
using Replication.Tests.Kv.Revisions;
using static Replication.TxnOperation;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Transactions;

/// <summary>Compares transactions of every size with a model. At most one condition of each fails, so that each can
/// decide the result.</summary>
public sealed class TransactionModelTests : IDisposable
{
    private const int MaxParts = 256;
    private const int MaxBytes = 256 << 10;

    private readonly TransactionStore _store = new();
    private readonly StoreModel _model = new();
    private readonly Dictionary<string, string> _lastPut = [];
    private Random _random = null!;
    private SizeDraw _sizes = null!;
    private string[] _keys = null!;

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(1, 8)]
    [InlineData(2, 300)]
    public void Random_transactions_match_the_model(int seed, int keys)
    {
        _random = new(seed);
        _sizes = new(_random.Next);
        _keys = _sizes.Keys(keys, new KeyValueLimits().KeyBytesMax);
        for (int step = 1; step <= 400; step++)
        {
            int count = _sizes.Length(MaxParts);
            int failing = count > 0 && _random.Next(2) == 0 ? _sizes.Position(count) : -1;
            TxnCondition[] conditions = [.. Enumerable.Range(0, count).Select(at => DrawCondition(at != failing))];
            (TxnOperation[] then, TxnOperation[] otherwise) = (DrawWrites(), DrawWrites());
            RangeQuery query = new(DrawRange()) { Limit = _sizes.Count(keys), Reverse = _random.Next(2) == 0 };
            KeyValueTransaction transaction = new KeyValueTransaction()
                .If(conditions).Then([.. then, GetRange(query)]).Else([.. otherwise, GetRange(query)]);

            TxnOperationResult read = _store.Run(transaction, out bool succeeded);

            Assert.True(succeeded == (failing < 0), $"Step {step}: condition {failing} of {count} was to fail.");
            Assert.Equal(Apply(succeeded ? then : otherwise), _store.Head.Revision);
            ModelItem[] inRange = [.. _model.Range(_model.Revision, query.Range)];
            Assert.Equal(
                (query.Reverse ? Enumerable.Reverse(inRange) : inRange).Take(query.Limit),
                read.Items.Select(ModelItem.Of));
            Assert.Equal(inRange.Length > query.Limit, read.HasMore);
            if (step % 100 == 0)
            {
                _store.Restart();
            }
        }

        Assert.Equal(
            _model.At(_model.Revision).Values, _store.Run(GetRange(new(KeyRange.All))).Items.Select(ModelItem.Of));
    }

    private long Apply(TxnOperation[] writes)
    {
        foreach (TxnOperation put in writes.Where(write => write.Kind == TxnOperationKind.Put))
        {
            _lastPut[Text(put.Key)] = Text(put.Value);
        }

        return _model.Apply(writes);
    }

    private TxnCondition DrawCondition(bool holds)
    {
        while (true)
        {
            string key = _keys[_random.Next(_keys.Length)];
            ModelItem? item = _model.At(_model.Revision).GetValueOrDefault(key);
            var comparison = (TxnComparison)_random.Next(4);
            int offset = _random.Next(-1, 2);
            string value = _lastPut.GetValueOrDefault(key, "");
            string operand = offset == 0 ? value : _sizes.NearMiss(value);
            (TxnCondition Condition, int? Order) drawn = _random.Next(6) switch
            {
                0 => (TxnCondition.ModRevision(key, comparison, (item?.Mod ?? 0) + offset), -offset),
                1 => (TxnCondition.CreateRevision(key, comparison, (item?.Create ?? 0) + offset), -offset),
                2 => (TxnCondition.ChangeCount(key, comparison, (item?.Changes ?? 0) + offset), -offset),
                _ => (TxnCondition.Value(key, comparison, operand),
                    item is null ? null : string.CompareOrdinal(value, operand)),
            };
            bool isTrue = (comparison, drawn.Order) is (TxnComparison.Equal, 0) or (TxnComparison.NotEqual, < 0 or > 0)
                or (TxnComparison.Less, < 0) or (TxnComparison.Greater, > 0);
            if (isTrue == holds)
            {
                return drawn.Condition;
            }
        }
    }

    // The model takes one write for each key.
    private TxnOperation[] DrawWrites()
    {
        if (_random.Next(12) == 0)
        {
            return [DeleteRange(DrawRange(), _sizes.Count(_keys.Length))];
        }

        string[] keys = [.. _random.GetItems(_keys, _sizes.Length(MaxParts)).Distinct()];
        return Array.ConvertAll(
            keys, key => _random.Next(5) == 0 ? Delete(key) : Put(key, _sizes.Text(MaxBytes / _keys.Length)));
    }

    private KeyRange DrawRange()
    {
        int first = _random.Next(_keys.Length);
        return new(_keys[first], _keys.ElementAtOrDefault(first + _sizes.Count(_keys.Length)) ?? "");
    }
}
