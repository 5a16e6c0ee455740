using System.Text;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Cli.Transactions;

namespace Replication.ProcessTests.Commands;

public sealed class TxnParserTests
{
    [Theory]
    [InlineData("""if mod(a)>5 and exists(é) then put a {"x":1} --ttl=1m; incr n else get 'c:\ d'""")]
    [InlineData("# note\r\nIF mod (\"a\") > \"5\"\r\n\texists(é)\r\n\r\nTHEN\r\n PUT a '{\"x\":1}' --ttl 60s # why\r\n"
        + "increment\u00a0n +1;\r\nELSE\r\nget \"c:\\\\ d\"\r\n")]
    public void Spellings_and_encodings_give_the_same_transaction(string text)
    {
        KeyValueTransaction expected = new KeyValueTransaction()
            .If(TxnCondition.ModRevision("a", TxnComparison.Greater, 5), TxnCondition.Exists("é"))
            .Then(TxnOperation.Put("a", """{"x":1}""", TimeSpan.FromMinutes(1)), TxnOperation.Increment("n"))
            .Else(TxnOperation.Get(@"c:\ d"));

        Assert.All([Encoding.UTF8, Encoding.Unicode, new UTF8Encoding(false)], encoding => Assert.Equal(
            Fields(expected), Fields(Parse(TxnCommand.Decode([.. encoding.Preamble, .. encoding.GetBytes(text)])))));
        Assert.Throws<FormatException>(() => TxnCommand.Decode(Encoding.Latin1.GetBytes(text)));
    }

    [Theory]
    [InlineData("# nothing", "is empty")]
    [InlineData("put a 1\r\nput b two words", "Line 2 of the transaction: expected ';'")]
    [InlineData("value(\"a\") = \"1\"\n\nput a 2\n\nput a 3", "conditions go between 'if' and 'then'")]
    [InlineData("if exists(a)\nput a 1", "expected 'then'")]
    [InlineData("if exists(a) or exists(b) then get a", "found 'or'")]
    [InlineData("if value(a) >=5 then get a", "expected =, !=, < or >")]
    [InlineData("if exists(a) then put a else get a", "expected a value")]
    [InlineData("put a 1 else put a 2", "found 'else'")]
    [InlineData("put a \"b\nc\"", "closing quote is missing")]
    [InlineData("put a \u201cb\u201d", "typographic quotes")]
    [InlineData("put a \"c:\\data\"", "the escapes are")]
    [InlineData("put a b --ttl 10", "has no unit")]
    [InlineData("delete --limit 5", "that is not empty")]
    [InlineData("delete --prefix a --prefix b", "given twice")]
    [InlineData("scan --from b --to a", "inverted")]
    public void A_mistake_is_named(string text, string cause) =>
        Assert.Contains(cause, Assert.Throws<FormatException>(() => Parse(text)).Message, StringComparison.Ordinal);

    [Fact]
    public void Random_transactions_round_trip_and_damage_is_parsed_or_refused()
    {
        Random random = new(4);
        for (int i = 0; i < 2000; i++)
        {
            var conditions = Enumerable.Range(0, random.Next(1, 4)).Select(_ => Condition(random)).ToArray();
            var steps = Enumerable.Range(0, random.Next(6)).Select(_ => Operation(random)).ToArray();
            int split = random.Next(steps.Length + 1);
            string end = random.GetItems([";", "\n", " # ; else\r\n"], 1)[0];
            string text = $"if {string.Join(i % 2 == 0 ? " and " : end, conditions.Select(c => c.Text))} "
                + $"then {string.Join(end, steps[..split].Select(s => s.Text))} "
                + $"else {string.Join(end, steps[split..].Select(s => s.Text))}";
            KeyValueTransaction expected = new KeyValueTransaction().If([.. conditions.Select(c => c.Value)])
                .Then([.. steps[..split].Select(s => s.Value)]).Else([.. steps[split..].Select(s => s.Value)]);

            Assert.Equal(Fields(expected), Fields(Parse(text)));
            string damaged = text[..random.Next(text.Length)] + (i % 3 == 0 ? "" : text[random.Next(text.Length)..]);
            Assert.True(Record.Exception(() => Parse(damaged)) is null or FormatException, damaged);
        }
    }

    private static KeyValueTransaction Parse(string text) => new TxnParser(text).Parse();

    private static (string Text, TxnCondition Value) Condition(Random random)
    {
        ((string k, byte[] key), (string v, byte[] value), long n) = (Data(random), Data(random), random.NextInt64());
        string[] symbols = ["=", " != ", "<", " >"];
        var comparison = (TxnComparison)random.Next(symbols.Length);
        string test = $"({k}){symbols[(int)comparison]}";
        return random.Next(7) switch
        {
            0 => ($"exists({k})", TxnCondition.Exists(key)),
            1 => ($"absent({k})", TxnCondition.Absent(key)),
            2 => ($"value{test}{v}", TxnCondition.Value(key, comparison, value)),
            3 => ($"mod{test}{n}", TxnCondition.ModRevision(key, comparison, n)),
            4 => ($"create{test}{n}", TxnCondition.CreateRevision(key, comparison, n)),
            5 => ($"changes{test}{n}", TxnCondition.ChangeCount(key, comparison, n)),
            _ => ($"lease{test}{n}", TxnCondition.Lease(key, comparison, n)),
        };
    }

    private static (string Text, TxnOperation Value) Operation(Random random)
    {
        ((string k, byte[] key), (string v, byte[] value), int n) = (Data(random), Data(random), random.Next(1, 9999));
        return random.Next(7) switch
        {
            0 => ($"get {k}", TxnOperation.Get(key)),
            1 => ($"put {k} {v} --lease {n}", TxnOperation.Put(key, value, leaseId: n)),
            2 => ($"increment {k} -{n:N0} --ttl {n}s", TxnOperation.Increment(key, -n, TimeSpan.FromSeconds(n))),
            3 => ($"delete {k}", TxnOperation.Delete(key)),
            4 => ($"delete --prefix={k}", TxnOperation.DeleteRange(KeyRange.Prefix(key))),
            5 => ($"scan --count-only --to {k}",
                TxnOperation.GetRange(new(new KeyRange("", key)) { CountOnly = true, Limit = int.MaxValue })),
            _ => ($"scan --reverse --from {k} --limit {n} --keys-only",
                TxnOperation.GetRange(new(new KeyRange(key, "")) { Reverse = true, KeysOnly = true, Limit = n })),
        };
    }

    private static (string Text, byte[] Bytes) Data(Random random)
    {
        byte[] data = new byte[random.Next(1, 12)];
        random.NextBytes(data);
        string bare = "k" + random.GetString("Aé/=#\"\\-(", random.Next(40));
        return random.Next(2) == 0
            ? (bare, Encoding.UTF8.GetBytes(bare))
            : ($"\"{DataText.Escape(data).Replace("\"", "\\\"", StringComparison.Ordinal)}\"", data);
    }

    private static string[] Fields(KeyValueTransaction transaction) =>
    [
        .. transaction.Conditions.Select(c => $"{c.Target} {Hex(c.Key)} {c.Comparison} {c.Number} {Hex(c.Bytes)}"),
        .. transaction.ThenOperations.Select(Fields), "else", .. transaction.ElseOperations.Select(Fields),
    ];

    private static string Fields(TxnOperation o) =>
        $"{o.Kind} {Hex(o.Key)} {Hex(o.Value)} {o.Ttl} {o.LeaseId} {o.Delta} "
        + (o.Query is { } query ? $"{query} {Hex(query.Range.From)} {Hex(query.Range.To)}" : "");

    private static string Hex(ReadOnlyMemory<byte> bytes) => Convert.ToHexString(bytes.Span);
}
