using Replication.Cli.Settings;
using Replication.Parsing;

namespace Replication.Cli.Transactions;

/// <summary>Parses <c>[if CONDITIONS then] OPERATIONS [else OPERATIONS]</c>.</summary>
internal sealed class TxnParser(string text)
{
    public const string Syntax = """
        if CONDITION and CONDITION then OPERATIONS else OPERATIONS, or only OPERATIONS
        Conditions: exists(KEY), absent(KEY), value(KEY) = VALUE, and mod(KEY) = NUMBER
          (likewise create, changes and lease). Compare with =, !=, < or >.
        Operations, one per line or separated by ';':
          get KEY
          put KEY VALUE [--ttl DURATION | --expires TIME | --lease ID]
          expire KEY --ttl DURATION | --expires TIME | --never
          increment KEY [AMOUNT] [--ttl DURATION]
          delete KEY | RANGE [--limit N]
          scan [RANGE] [--limit N] [--reverse] [--keys-only] [--count-only]
        RANGE is --prefix TEXT, or --from KEY --to KEY. Quote text that has spaces.
        Example: 'if value(a) = 1 then put a 2; put b "x y" else get a'
        """;

    // Far above the default of BatchOperationsMax. Each takes memory, however short its text is.
    private const int MaxParts = 100_000;

    private readonly TxnScanner _input = new(text);
    private int _parts;

    /// <exception cref="FormatException">The text is not a transaction.</exception>
    public KeyValueTransaction Parse()
    {
        KeyValueTransaction transaction = new();
        if (!_input.MoveToStatement())
        {
            throw _input.Error("the transaction is empty");
        }

        while (_input.MoveToStatement() && !_input.TakeKeyword("then")
            && (_input.TakeKeyword("if") || transaction.Conditions.Count > 0))
        {
            _ = _input.TakeKeyword("and", "&&");
            _input.MoveToStatement();
            transaction.If(ReadCondition());
        }

        while (_input.MoveToStatement() && !(transaction.Conditions.Count > 0 && _input.TakeKeyword("else")))
        {
            transaction.Then(ReadOperation());
        }

        while (_input.MoveToStatement())
        {
            transaction.Else(ReadOperation());
        }

        return transaction;
    }

    private void CountPart()
    {
        if (++_parts > MaxParts)
        {
            throw _input.Error($"the tool reads at most {MaxParts} conditions and operations; split the transaction");
        }
    }

    private TxnCondition ReadCondition()
    {
        CountPart();
        if (_input.TakeKeyword("exists"))
        {
            return TxnCondition.Exists(ReadSubject());
        }

        if (_input.TakeKeyword("absent"))
        {
            return TxnCondition.Absent(ReadSubject());
        }

        if (_input.TakeKeyword("value", "val"))
        {
            return TxnCondition.Value(ReadSubject(), ReadComparison(), _input.ReadData("a value"));
        }

        Func<StoreBytes, TxnComparison, long, TxnCondition> compare =
            _input.TakeKeyword("mod", "modrevision", "revision") ? TxnCondition.ModRevision
            : _input.TakeKeyword("create", "createrevision") ? TxnCondition.CreateRevision
            : _input.TakeKeyword("changes", "changecount") ? TxnCondition.ChangeCount
            : _input.TakeKeyword("lease") ? TxnCondition.Lease
            : throw _input.Expected("'then' or a condition (exists, absent, value, mod, create, changes, lease)");
        return compare(ReadSubject(), ReadComparison(), _input.Read("a number", Quantities.LongCount));
    }

    private byte[] ReadSubject()
    {
        byte[] key = _input.TakeSymbol("(") ? ReadKey(")") : throw _input.Expected("a key in parentheses");
        return _input.TakeSymbol(")") ? key : throw _input.Expected("')'");
    }

    private byte[] ReadKey(string delimiters = "") =>
        _input.ReadData("a key", delimiters) is [_, ..] key ? key : throw _input.Error("the key is empty");

    // Takes the whole run of symbols, so that ">=5" is not read as a comparison with the value "=5".
    private TxnComparison ReadComparison()
    {
        string symbol = string.Concat(_input.Peek().TakeWhile(c => c is '=' or '!' or '<' or '>'));
        TxnComparison comparison = symbol switch
        {
            "=" or "==" => TxnComparison.Equal,
            "!=" or "<>" => TxnComparison.NotEqual,
            "<" => TxnComparison.Less,
            ">" => TxnComparison.Greater,
            _ => throw _input.Expected("=, !=, < or >"),
        };
        _input.TakeSymbol(symbol);
        return comparison;
    }

    private TxnOperation ReadOperation()
    {
        CountPart();
        TxnOperation operation = _input.TakeKeyword("get") ? TxnOperation.Get(ReadKey())
            : _input.TakeKeyword("put") ? ReadPut()
            : _input.TakeKeyword("expire") ? ReadExpire()
            : _input.TakeKeyword("increment", "incr") ? TxnOperation.Increment(ReadKey(), ReadAmount(), ReadTtl())
            : _input.TakeKeyword("delete", "del") ? ReadDelete()
            : _input.TakeKeyword("scan") ? TxnOperation.GetRange(ReadQuery(isScan: true))
            : throw _input.Expected(
                "get, put, increment, expire, delete or scan (conditions go between 'if' and 'then')");
        return _input.IsAtStatementEnd
            ? operation
            : throw _input.Expected("';' or a line break (quote text that has spaces)");
    }

    private TxnOperation ReadPut()
    {
        (byte[] key, byte[] value) = (ReadKey(), _input.ReadData("a value"));
        return _input.TakeOption("--lease")
            ? TxnOperation.Put(key, value, leaseId: _input.Read("a lease id", StoreText.Positive))
            : ReadDeadline() is { } deadline ? TxnOperation.PutUntil(key, value, deadline)
            : TxnOperation.Put(key, value, ReadTtl());
    }

    private TxnOperation ReadExpire()
    {
        byte[] key = ReadKey();
        return ReadTtl() is { } ttl ? TxnOperation.ExpireAfter(key, ttl)
            : ReadDeadline() is { } deadline ? TxnOperation.ExpireAt(key, deadline)
            : _input.TakeKeyword("--never") ? TxnOperation.Persist(key)
            : throw _input.Expected("--ttl, --expires or --never");
    }

    private DateTimeOffset? ReadDeadline() =>
        _input.TakeOption("--expires") ? _input.Read("a time", StoreText.Deadline) : null;

    private long ReadAmount() =>
        _input.IsAtStatementEnd || _input.Peek() is ['-', '-', ..] ? 1 : _input.Read("an amount", StoreText.Signed);

    private TimeSpan? ReadTtl() => _input.TakeOption("--ttl")
        ? _input.Read("a time to live", StoreText.Ttl)
        : null;

    private TxnOperation ReadDelete()
    {
        if (_input.Peek() is not ['-', '-', ..])
        {
            return TxnOperation.Delete(ReadKey());
        }

        RangeQuery query = ReadQuery(isScan: false);
        return TxnOperation.DeleteRange(query.Range, query.Limit);
    }

    private RangeQuery ReadQuery(bool isScan)
    {
        RangeQuery query = new(KeyRange.All) { Limit = int.MaxValue };
        RangeBounds bounds = default;
        HashSet<string> seen = [];
        while (!_input.IsAtStatementEnd)
        {
            if (!seen.Add(_input.Peek("=")))
            {
                throw _input.Error($"{_input.Peek("=")} is given twice");
            }

            (query, bounds) =
                _input.TakeOption("--prefix") ? (query, bounds with { Prefix = _input.ReadData("a prefix") })
                : _input.TakeOption("--from") ? (query, bounds with { From = _input.ReadData("a key") })
                : _input.TakeOption("--to") ? (query, bounds with { To = _input.ReadData("a key") })
                : (ReadQueryOption(query, isScan), bounds);
        }

        try
        {
            return query with { Range = isScan ? bounds.ToRange() : bounds.ToDeletedRange() };
        }
        catch (ArgumentException e)
        {
            throw _input.Error(e.Message);
        }
    }

    private RangeQuery ReadQueryOption(RangeQuery query, bool isScan) =>
        _input.TakeOption("--limit")
            ? query with { Limit = int.CreateSaturating(_input.Read("a limit", StoreText.Positive)) }
        : isScan && _input.TakeKeyword("--reverse") ? query with { Reverse = true }
        : isScan && _input.TakeKeyword("--keys-only") ? query with { KeysOnly = true }
        : isScan && _input.TakeKeyword("--count-only") ? query with { CountOnly = true }
        : throw _input.Expected("an option such as --prefix, --from, --to or --limit");
}
