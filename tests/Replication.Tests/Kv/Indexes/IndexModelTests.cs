using System.Globalization;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Tests.StateMachines;
using static Replication.Tests.Kv.Indexes.IndexModel;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Indexes;

/// <summary>Applies seeded commands of every kind. A model predicts each refusal, and each lookup must equal a scan.
/// </summary>
/// <remarks>INDEX_SEEDS=FROM,COUNT runs other seeds.</remarks>
[Trait("Size", "Large")]
public sealed class IndexModelTests
{
    [Fact]
    public async Task Indexes_equal_a_scan_and_refuse_exactly_the_writes_that_add_a_problem()
    {
        int[] seeds = Array.ConvertAll(
            (Environment.GetEnvironmentVariable("INDEX_SEEDS") ?? TestSize.Of("1,12", "1,30")).Split(','),
            text => int.Parse(text, CultureInfo.InvariantCulture));
        HashSet<string> seen = [];
        foreach (int seed in Enumerable.Range(seeds[0], seeds[1]))
        {
            using Run run = new(new(seed), seen);
            Exception? failure = await Record.ExceptionAsync(run.RunAsync);
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }

        Assert.Equal(
            [
                "IndexNotReady", "IndexValueTooLarge", "UniqueViolation", "lookup 1", "lookup 2", "past 1", "past 2",
                "problems", "switch", "unreadable",
            ],
            seen.Order(StringComparer.Ordinal));
    }

    private sealed class Run(Random random, HashSet<string> seen) : IDisposable
    {
        private readonly IndexedReplicas _store = new();
        private readonly int _emails = random.Next(4, 80);
        private readonly bool _hasFillers = random.Next(3) == 0;
        private readonly List<(long Revision, Dictionary<string, string> Items)> _past = [];
        private readonly HashSet<string> _leased = [];
        private Dictionary<string, string> _items = [];
        private long _lease;

        private StoreHead Head => _store.Head;

        public async Task RunAsync()
        {
            _store.Apply(TestReplica.Command([.. Filling().Select(key => TestReplica.Put(key, ""))]));
            for (int step = 0; step < 120; step++)
            {
                Step();
                _past.Add((Head.Revision, _items));
                await CheckAsync(All[random.Next(All.Length)]);
            }

            _store.AssertEqual();
            Promote();
            Array.ForEach(All, index => Execute(StoreCommandKind.DropIndex, index));
            _store.Apply(new LinkCommand(LinkStep.ClearStaged, Head.Geo.Version).ToPayload());
            Assert.InRange(Enumerable.Range(0, 100).TakeWhile(_ => _store.TryStep()).Count(), 0, 99);
            Assert.Equal((0, 0), (_store.AssertEqual(), Head.Indexes.Length));
        }

        public void Dispose() => _store.Dispose();

        private IEnumerable<string> Filling() => _hasFillers ? Fillers() : ["a"];

        private void Step()
        {
            IndexDefinition index = All[random.Next(All.Length)];
            Action action = (random.Next(40), Head.IsPrimary) switch
            {
                (0, _) => _store.Checkpoint,
                (1, _) => _store.Restart,
                (2, _) => _store.InstallSnapshot,
                ( < 8, _) => () => _store.TryStep(),
                ( < 11, true) => () => Execute(StoreCommandKind.CreateIndex, index),
                (11, true) => () => Execute(StoreCommandKind.DropIndex, index),
                (12, true) => () =>
                    Link(new(LinkStep.SetState, 0) { State = GeoState.None with { Role = GeoRole.Standby } }),
                (13, true) => Revoke,
                ( < 22, true) => MergedPuts,
                ( < 30, true) => Batch,
                (_, true) => Transaction,
                ( < 16, false) => Seed,
                ( < 28, false) => Copy,
                _ => Promote,
            };
            action();
        }

        private void Execute(StoreCommandKind kind, IndexDefinition index) =>
            Assert.Null(IndexedReplicas.RefusalOf(_store.Apply(new StoreCommand(kind, index.Encoded).ToPayload())));

        private void Link(LinkCommand command) =>
            Assert.Equal(1, _store.Apply((command with { Version = Head.Geo.Version }).ToPayload()).Span[1]);

        private void Promote()
        {
            if (!Head.IsPrimary)
            {
                Link(new(LinkStep.Promote, 0) { State = GeoState.None });
                _lease = 0;
            }
        }

        private byte[]? DrawIndexes() => ShippedIndexes.Encode(
            [.. All.Where(_ => random.Next(5) > 0)
                .Select(index => new StoreIndex(index, 0, 1) { ReadyAt = random.Next(2) })],
            revision: 1);

        private void Copy()
        {
            long revision = Head.Revision + 1;
            ShippedChange[] changes =
            [
                .. Draw().Select(key => random.Next(4) == 0
                    ? new ShippedChange(revision, new(revision), Bytes(key), default, IsDelete: true)
                    : new(revision, new(revision), Bytes(key), Bytes(Value(random, _emails)), IsDelete: false)),
            ];
            LinkPosition through = new(Head.Epochs, revision, revision) { Indexes = DrawIndexes() };
            Link(new(LinkStep.Apply, 0) { Position = through, Payload = ShippedChange.Encode(changes) });
            _items = new(_items);
            Array.ForEach(changes, each => Set(_items, Text(each.Key), each.IsDelete ? null : Text(each.Value)));
            _leased.ExceptWith(changes.Select(change => Text(change.Key)));
        }

        // Pages may repeat keys, and a snapshot may be abandoned.
        private void Seed()
        {
            LinkPosition at = new(Head.Epochs, Head.Revision + 5, 1) { Indexes = DrawIndexes() };
            Dictionary<string, string> staged = [];
            Link(new(LinkStep.ClearStaged, 0));
            foreach (IEnumerable<string> page in (IEnumerable<string>[])[Draw(), Filling(), Draw(), Draw()])
            {
                ShippedChange[] keys =
                [
                    .. page.Select(key => new ShippedChange(1, default, Bytes(key), Bytes(ValueFor(key)), false)),
                ];
                CopyProgress progress = Head.Progress with { Seed = new(at) };
                Link(new(LinkStep.Stage, 0) { Payload = ShippedChange.Encode(keys), Progress = progress });
                _store.TryStep();
            }

            if (random.Next(4) > 0)
            {
                Link(new(LinkStep.Switch, 0) { Position = at });
                Assert.DoesNotContain(Head.Indexes, index => index.Phase == IndexPhase.Building);
                _items = staged;
                _past.Clear();
                _leased.Clear();
                seen.Add("switch");
            }

            string ValueFor(string key) => key.Length == 4 ? staged[key] = Value(random, _emails) : "";
        }

        private string[] Draw() => [.. Enumerable.Range(0, random.Next(1, 6)).Select(_ => Key(random)).Distinct()];

        private void Revoke()
        {
            _store.Apply(StoreCommand.Of(StoreCommandKind.Revoke, _lease).ToPayload());
            _items = _items.Where(item => _lease == 0 || !_leased.Contains(item.Key)).ToDictionary();
            _leased.Clear();
            _store.Apply(StoreCommand.Of(StoreCommandKind.Grant, 60_000).ToPayload());
            _lease = Head.LastLeaseId;
        }

        private void MergedPuts()
        {
            (string Key, string Value)[] puts = [.. Draw().Select(key => (key, Value(random, _emails)))];
            using TestReplica any = new();
            PutMerger merger = new((IRevisionEngine)any.Engine);
            (StoreHead before, long revision) = (Head, Head.Revision);
            ReadOnlyMemory<byte> result = _store.Apply(
                merger.Merge([.. puts.Select(put => TestReplica.Command(TestReplica.Put(put.Key, put.Value)))]));
            foreach ((int part, (string key, string value)) in puts.Index())
            {
                ReadOnlyMemory<byte> own = merger.ResultOfEach(result, part);
                revision += Settle(before, own, new(_items) { [key] = value }, [key]) ? 1 : 0;
                Assert.Equal(revision, StoreResult.PositionOf(IndexedReplicas.Read(own), 0).Revision);
                Assert.Equal(own.ToArray(), merger.ResultAfter(merger.FirstResultOf(result.Span), part));
            }
        }

        private void Batch()
        {
            Dictionary<string, string> after = new(_items);
            List<KeyValueOperation> operations = [];
            List<string> unleased = [];
            foreach (string key in Draw().Concat(random.Next(2) == 0 ? Draw() : []))
            {
                (int kind, string value) = (random.Next(5), NextValue(after));
                operations.Add(kind == 0 ? TestReplica.Get(KeyValueOperationKind.Delete, key)
                    : kind == 1 ? TestReplica.Append(key, "}") : TestReplica.Put(key, value));
                Set(after, key, kind == 0 ? null : kind == 1 ? after.GetValueOrDefault(key) + "}" : value);
                unleased.AddRange(kind == 1 ? [] : [key]);
            }

            Settle(Head, _store.Apply(TestReplica.Command([.. operations])), after, unleased);
        }

        private void Transaction()
        {
            Dictionary<string, string> after = new(_items);
            KeyValueTransaction transaction = new();
            string[] keys = Draw();
            if (random.Next(4) == 0)
            {
                transaction.Then(TxnOperation.DeleteRange(KeyRange.Prefix(keys[0][..3])));
                after = after.Where(item => item.Key[..3] != keys[0][..3]).ToDictionary();
            }

            long lease = random.Next(2) * _lease;
            foreach (string key in keys)
            {
                transaction.Then(TxnOperation.Put(key, after[key] = NextValue(_items), leaseId: lease));
            }

            if (Settle(Head, _store.Apply(TransactionCodec.ToCommand(transaction, new()).ToPayload()), after, keys))
            {
                _leased.UnionWith(lease == 0 ? [] : keys);
            }
        }

        // Taking another item's value makes swaps and moves common.
        private string NextValue(Dictionary<string, string> items) =>
            random.Next(3) == 0 && items.TryGetValue(Key(random), out string? taken) ? taken : Value(random, _emails);

        private bool Settle(
            StoreHead before, ReadOnlyMemory<byte> result, Dictionary<string, string> after,
                IEnumerable<string> unleased)
        {
            (StoreError, string?)[] reasons =
                [.. before.Indexes.Where(index => index.IsEnforced).SelectMany(index => Reasons(index, after))];
            if (IndexedReplicas.RefusalOf(result) is { } refusal)
            {
                Assert.Contains((refusal.Error, refusal.IndexName), reasons);
                seen.Add(refusal.Message.Contains("cannot tell") ? "unreadable" : refusal.Error.ToString());
                return false;
            }

            Assert.Empty(reasons);
            _items = after;
            _leased.RemoveWhere(key => unleased.Contains(key) || !after.ContainsKey(key));
            return true;
        }

        private IEnumerable<(StoreError, string?)> Reasons(StoreIndex index, Dictionary<string, string> after)
        {
            IndexDefinition definition = index.Definition;
            (ILookup<string, string> old, ILookup<string, string> now) =
                (Claims(definition, _items), Claims(definition, after));
            string[] unknown = Unreadable(definition, _items);
            (StoreError Error, bool Holds)[] rules =
            [
                (StoreError.IndexValueTooLarge,
                    definition.IsUnique && Unreadable(definition, after).Except(unknown).Any()),
                (StoreError.IndexNotReady,
                    unknown is not [] && now.Any(keys => keys.Except(old[keys.Key]).Except(unknown).Any())),
                (StoreError.IndexValueTooLarge,
                    Oversized(definition, after).Except(Oversized(definition, _items)).Any()),
                index.Phase == IndexPhase.Building
                    ? (StoreError.IndexNotReady, now.Any(keys => keys.Except(old[keys.Key]).Any()))
                    : (StoreError.UniqueViolation, now.Any(keys => keys.Count() > Math.Max(1, old[keys.Key].Count()))),
            ];
            return rules.Where(rule => rule.Holds).Select(rule => (rule.Error, (string?)definition.Name));
        }

        private async Task CheckAsync(IndexDefinition definition)
        {
            using EngineSnapshot state = _store.Capture();
            Assert.Equal(
                _items.Keys.Order(StringComparer.Ordinal),
                ((string[])["u/0", "u/3", "u/7", "v"]).Select(prefix => KeyRange.Prefix(prefix))
                    .SelectMany(range => state.Rows(KeySpace.User, range.From, range.To)).Select(row => Text(row.Key)));
            (IndexQuery query, Func<object?[], bool> matches) = Query(random, definition);
            StoreIndex? index = Head.FindIndex(definition);
            string[] problems = Problems(definition, _items);
            if (index is { Phase: IndexPhase.Complete })
            {
                List<KeyValueItem> listed =
                    await ReadAsync(new(definition) { ProblemsOnly = true, Limit = query.Limit });
                Assert.Equal(problems, listed.Select(item => Text(item.Key)));
                Assert.Equal(problems is [] ? IndexState.Ready : IndexState.Invalid, IndexSet.Describe(index).State);
                Assert.True(index.IsEnforced || problems is not [] || !Head.IsPrimary);
                seen.UnionWith(problems is [] ? [] : ["problems"]);
            }

            if (index is not { Phase: IndexPhase.Complete, IsEnforced: true }
                || Unindexed(definition, _items) is not [])
            {
                await Assert.ThrowsAsync<KeyValueStoreException>(() => ReadAsync(query));
                return;
            }

            Assert.Equal(Expected(query, matches, _items), (await ReadAsync(query)).Select(Show));
            seen.Add($"lookup {definition.Version}");
            (long revision, Dictionary<string, string> items) = _past[random.Next(_past.Count)];
            HistoryReader history = new(state, (StoreHead)state.Metadata!, new(maxIndexBytes: 1 << 20));
            PastState past =
                new(state, history, history.FindLast(mark => mark.Revision <= revision) with { Revision = revision });
            if (Unindexed(definition, items) is [])
            {
                Assert.Equal(Expected(query, matches, items), (await ReadAsync(query, past)).Select(Show));
                seen.Add($"past {definition.Version}");
            }
            else
            {
                await Assert.ThrowsAsync<KeyValueStoreException>(() => ReadAsync(query, past));
            }

            Task<List<KeyValueItem>> ReadAsync(IndexQuery first, PastState? at = null) => ReadAllAsync(first, each =>
                Task.FromResult(KeyValuePage.Take(
                    new IndexLookup("kv", state, each, default).List(each.ToRange(), at), each.Limit)));
        }

        private static void Set(Dictionary<string, string> items, string key, string? value)
        {
            items.Remove(key);
            if (value is not null)
            {
                items[key] = value;
            }
        }
    }
}
