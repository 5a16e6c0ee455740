using Replication.Hosting;

namespace Replication.Access.Tests;

/// <summary>Compares an authorized store that has secrets with an unguarded twin that never had them.</summary>
public sealed class NonInterferenceTests
{
    private const string Denied = "denied";

    private static readonly string[] Prefixes = ["a", "aa", "ab", "ac", "b", "ba", "bb", "bé", "c", "cb"];
    private static readonly string[] Keys = [.. Prefixes, .. Prefixes.Select(prefix => prefix + "1")];

    [Fact]
    public async Task Hidden_keys_and_masked_fields_do_not_affect_results()
    {
        await using TestCluster cluster = NewCluster();
        ReplicaHost host = await cluster.StartOnlyNodeAsync();
        (IKeyValueStore real, IKeyValueStore twin) = (host.KeyValueStore("kv"), host.KeyValueStore("twin"));
        int seeds = int.TryParse(Environment.GetEnvironmentVariable("ACCESS_SEEDS"), out int given) ? given : 30;
        int denials = 0;
        for (int seed = 0; seed < seeds; seed++)
        {
            Scenario scenario = new(new Random(seed));
            await using AccessController access = new(scenario.Policy);
            AuthorizedStore guarded = new(real, access, Ana);
            await scenario.FillAsync(real, twin);
            (long realStart, long twinStart) = await scenario.FillAsync(real, twin);
            for (int step = 0; step < 40; step++)
            {
                Func<IKeyValueStore, Task<string>> call = scenario.NextCall();
                string seen = await ObserveAsync(call(guarded));

                // A denial must not depend on the secrets either.
                denials += seen == Denied ? 1 : 0;
                string expected =
                    await ObserveAsync(call(seen == Denied ? new AuthorizedStore(twin, access, Ana) : twin));
                Assert.Equal($"{seed}/{step}: {expected}", $"{seed}/{step}: {seen}");
            }

            Assert.Equal(await ChangesAsync(twin, twinStart), await ChangesAsync(guarded, realStart));
        }

        Assert.InRange(denials, seeds, seeds * 25);
    }

    private static async Task<string> ObserveAsync(Task<string> call)
    {
        try
        {
            return await call;
        }
        catch (Exception e) when (e is AccessDeniedException or KeyValueStoreException)
        {
            return e is KeyValueStoreException refusal ? $"{refusal.Error}" : Denied;
        }
    }

    private static async Task<IEnumerable<string>> ChangesAsync(IKeyValueStore store, long from) =>
        (await store.ReadChangesAsync(new(KeyRange.All) { FromRevision = from, IncludePrevious = true })).Changes
            .Select(change => $"{change.IsDelete} {Show([change.Item, change.Previous ?? default])}");

    private static string Show(IEnumerable<KeyValueItem> items) =>
        string.Join(' ', items.Select(item => $"{Text(item.Key)}={Text(item.Value)}"));

    private static string Show(KeyValuePage page) =>
        $"{Show(page.Items)} {page.Count} {page.HasMore} {Text(page.NextFrom)}";

    private static string Show(TransactionResult result) => $"{result.Outcome} {result.Succeeded} "
        + string.Join('|', result.Results.Select(r => $"{Show(r.Items)} {r.Count} {r.HasMore} {r.Number}"));

    private static string Show(KeyValueWriteResult result) => $"{result.Outcome} {result.FailedAt} "
        + string.Join('|', result.Operations.Select(r => $"{r.Found} {Text(r.Value)}"));

    private sealed class Scenario(Random random)
    {
        private readonly string[] _allowed = ["z", .. random.Pick<string[]>([""], [""], ["a", "c"], ["ab", "b"])];
        private readonly string[] _denied = random.GetItems(Prefixes, 2);
        private readonly string[] _masked = random.GetItems(Prefixes, 3);

        public AccessPolicy Policy => PolicyOf(
        [
            .. _denied.Select(prefix => $"prefixes: '{prefix}', deny: [read, write]"),
            .. _allowed.Select(prefix => $"prefixes: '{prefix}', allow: [read, write]"),
            .. _masked.Select(prefix => $"prefixes: '{prefix}', mask: pin"),
        ]);

        public async Task<(long, long)> FillAsync(IKeyValueStore real, IKeyValueStore twin)
        {
            (KeyValueBatch all, KeyValueBatch visible) = (new(), new());
            foreach (string key in Keys.Append("z"))
            {
                (bool exists, string value) = (key == "z" || random.Next(4) > 0, Value());
                string stored = Has(_masked, key) ? value.Insert(1, $"\"pin\": {random.Next()}, ") : value;
                bool isVisible = exists && Has(_allowed, key) && !Has(_denied, key);
                _ = exists ? all.Put(Bytes(key), Bytes(stored)) : all.Delete(Bytes(key));
                _ = isVisible ? visible.Put(Bytes(key), Bytes(value)) : visible.Delete(Bytes(key));
            }

            return ((await real.WriteAsync(all)).EnsureCommitted().Revision,
                (await twin.WriteAsync(visible)).EnsureCommitted().Revision);
        }

        public Func<IKeyValueStore, Task<string>> NextCall()
        {
            (ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) = (Key(), Bytes(Value()));
            RangeQuery query = Query();
            KeyValueBatch batch = new KeyValueBatch().Get(Key()).Delete(key);
            KeyValueTransaction transaction = new KeyValueTransaction()
                .If(random.Pick(TxnCondition.Exists(key), TxnCondition.Value(key, TxnComparison.Greater, value)))
                .Then(Operation(), Operation()).Else(Operation());
            return random.Next(12) switch
            {
                0 => async store => Text((await store.GetAsync(key)).Value),
                1 => async store => Show(await store.ScanPageAsync(query.Range.From, query.Range.To, query.Limit)),
                2 => async store => Show(await store.TryWriteAsync(batch)),
                3 => async store => $"{(await store.TryCompareAndSetAsync(key, value, Bytes("{}"))).Outcome}",
                4 => async store => $"{(await store.TryAppendAsync(key, Bytes(" "))).Outcome}",
                < 9 => async store => Show(await store.TryCommitAsync(transaction)),
                _ => async store => Show(await store.ReadRangeAsync(query)),
            };
        }

        private static bool Has(string[] prefixes, string key) =>
            prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal));

        private ReadOnlyMemory<byte> Key() => Bytes(random.Pick(Keys));

        private string Value() => $"{{\"n\":{random.Next(2)}}}";

        private KeyRange Range()
        {
            string[] bounds = [.. random.GetItems(Keys, 2).Order(StringComparer.Ordinal)];
            return random.Pick(KeyRange.All, KeyRange.Prefix(bounds[0]), new(bounds[0], bounds[1]), new("", bounds[1]));
        }

        private RangeQuery Query() => new(Range())
        {
            Limit = random.Next(1, 12),
            Reverse = random.Next(2) == 0,
            KeysOnly = random.Next(5) == 0,
            CountOnly = random.Next(5) == 0,
        };

        private TxnOperation Operation() => random.Next(10) switch
        {
            0 => TxnOperation.Get(Key()),
            1 => TxnOperation.Put(Key(), Value()),
            2 => TxnOperation.Delete(Key()),
            3 => TxnOperation.Increment(Key()),
            4 => TxnOperation.DeleteRange(Range(), limit: 2),
            _ => TxnOperation.GetRange(Query()),
        };
    }
}
