using System.CommandLine;
using System.Text;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Errors;
using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>The commands that read, set and delete keys.</summary>
internal static class KeyCommands
{
    // No request can be larger.
    private const int MaxFileBytes = 4 << 20;

    public static readonly Argument<string> Key = new("KEY") { Description = "the key, as UTF-8 text" };

    private static readonly Argument<long?> Amount = CommandLine.Argument<long?>(
        "AMOUNT", "what to add; may be negative (1)", text => StoreText.Signed(text), isOptional: true);

    public static readonly Option<TimeSpan?> Ttl = CommandLine.Option<TimeSpan?>(
        "--ttl", "DURATION", "delete the key after this time, such as 10s", text => StoreText.Ttl(text));

    public static readonly Option<DateTimeOffset?> Expires = CommandLine.Option<DateTimeOffset?>(
        "--expires", "TIME", "delete the key at a wall-clock time, such as 2030-01-31T12:00:00Z, or 5min from now",
        text => StoreText.Deadline(text));

    private static readonly Option<long> Lease =
        CommandLine.Option("--lease", "ID", "delete the key when this lease ends", StoreText.Positive);

    private static readonly Option<bool> All = CommandLine.Flag("--all", "every key of the store");

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "delete at most this many keys of a range (default: all or none)", int.MaxValue);

    public static Argument<string?> Value { get; } =
        new("VALUE") { Description = "the value", Arity = ArgumentArity.ZeroOrOne };

    public static Option<string> ValueFile { get; } =
        CommandLine.Option("--file", "PATH", "read the value from a file; - for standard input", SettingText.Path);

    public static Command Put() => ClientContext.Define(
        new Command("put", "Set a key.") { Key, Value, ValueFile, Ttl, Expires, Lease }.WithDurability(), PutAsync);

    public static Command Get() => ClientContext.Define(
        new Command("get", "Print a key's value.") { Key, PartialReads.Option }.WithConsistency(), GetAsync);

    public static Command Delete() => ClientContext.Define(
        new Command("delete", "Remove a key or a range of keys.") { StoreOptions.OptionalKey }
            .WithRange().With(All, Limit, RangeDeletion.InSteps).WithDurability().WithPartition(),
        DeleteAsync);

    public static Command Increment() => ClientContext.Define(
        new Command("increment", "Add to a number atomically and print the sum.") { Key, Amount, Ttl }.WithDurability(),
        context => StoreWriter.WriteAsync(
            context,
            TxnOperation.Increment(
                KeyOf(context), context.Arguments.GetValue(Amount) ?? 1, context.Arguments.GetValue(Ttl)),
            result => $"{result.Number}"));

    public static byte[] ValueOf(ClientContext context) =>
        (context.Arguments.GetValue(Value), context.Arguments.GetValue(ValueFile)) switch
        {
            (string given, null) => Literal(given),
            (null, string path) => ReadValueFile(path, "value"),
            _ => throw new NodeException(ExitCode.BadSetting, "Give either VALUE or --file PATH."),
        };

    public static void RequireCommitted(WriteOutcome outcome, RejectReason reason, string? detail = null)
    {
        if (outcome == WriteOutcome.Indeterminate)
        {
            throw new NodeException(ExitCode.Indeterminate,
                "The write was not confirmed. It may have taken effect, or may later. Check 'replication status'.");
        }

        if (outcome != WriteOutcome.Committed)
        {
            string remedy = reason switch
            {
                RejectReason.CopyRuleUnmet =>
                    "The required copies cannot be provided. Check --durability, and 'replication members' or, for "
                    + $"geo:NAME, 'replication link status'.{(detail is null ? "" : $" Last error: {detail}.")}",
                RejectReason.MemoryFull =>
                    "Delete keys, or upgrade the full node or add memory to it. 'replication doctor' names the node.",
                RejectReason.DiskFull => "Delete keys, or add disk space. 'replication doctor' names the full node.",
                _ => "Check 'replication status'.",
            };
            throw new NodeException(
                ExitCode.NotDone, $"The write was rejected ({reason}) and changed nothing. {remedy}");
        }
    }

    public static byte[] Literal(string value)
    {
        if (value == "-" && Console.IsInputRedirected)
        {
            InputWarnings.Write("The value is the text \"-\". To read standard input, use --file -.");
        }

        return Encoding.UTF8.GetBytes(value);
    }

    private static Task PutAsync(ClientContext context)
    {
        (TimeSpan? ttl, long lease) = (context.Arguments.GetValue(Ttl), context.Arguments.GetValue(Lease));
        if (context.Arguments.GetValue(Expires) is { } deadline)
        {
            return ttl is null && lease == 0
                ? StoreWriter.WriteAsync(context, TxnOperation.PutUntil(KeyOf(context), ValueOf(context), deadline))
                : throw new ArgumentException("Give only one of --expires, --ttl and --lease.");
        }

        return ttl is null || lease == 0
            ? StoreWriter.WriteAsync(context, TxnOperation.Put(KeyOf(context), ValueOf(context), ttl, lease))
            : throw new ArgumentException("Give either --ttl or --lease.");
    }

    private static Task DeleteAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        RangeBounds bounds = StoreOptions.BoundsOf(parsed);
        int? limit = parsed.GetValue(Limit);
        return (parsed.GetValue(StoreOptions.OptionalKey), bounds.IsGiven, parsed.GetValue(All)) switch
        {
            (string key, false, false) when limit is null && !parsed.GetValue(RangeDeletion.InSteps) =>
                StoreWriter.WriteAsync(context, TxnOperation.Delete(key)),
            (null, true, false) => DeleteRangeAsync(bounds.ToDeletedRange()),
            (null, false, true) => DeleteRangeAsync(KeyRange.All),
            _ => throw new ArgumentException("Give either KEY alone, a range (--prefix, --from, --to), or --all."),
        };

        Task DeleteRangeAsync(KeyRange range) => RangeDeletion.RunAsync(context, range, limit);
    }

    private static async Task GetAsync(ClientContext context)
    {
        byte[] key = KeyOf(context);
        ReadConsistency consistency = StoreOptions.ConsistencyOf(context.Arguments, context.StoreName);
        IKeyValueStore store = await context.OpenStoreOfKeyAsync(key);
        KeyValueReadResult result =
            await context.Client.WaitAsync("Reading", new PartialReads(context, store, consistency).GetAsync(key));
        context.ReportLevel(consistency, result.Level);
        if (context.IsJson)
        {
            ReportLine.Write(ResultJson.Of(key, result, context.Session));
        }
        else if (Console.IsOutputRedirected)
        {
            await using Stream output = Console.OpenStandardOutput();
            await output.WriteAsync(result.Value);
        }
        else if (result.Found)
        {
            Console.WriteLine(DataText.Escape(result.Value.Span));
        }

        if (!result.Found)
        {
            throw new NodeException(
                ExitCode.KeyNotFound,
                $"Key '{DataText.Escape(key)}' was not found in store '{context.StoreName ?? store.Name}'.");
        }
    }

    private static byte[] KeyOf(ClientContext context) =>
        Encoding.UTF8.GetBytes(context.Arguments.GetRequiredValue(Key));

    /// <summary>Reads a file that is one value or one log record.</summary>
    public static byte[] ReadValueFile(string path, string noun) =>
        ReadFile(path, noun, SizeLimits.OfValue(noun, MaxFileBytes, limit: null));

    /// <summary>Reads a file, or standard input, that must fit into one request.</summary>
    /// <param name="path">The path, or "-".</param>
    /// <param name="noun">What the file holds.</param>
    /// <param name="limit">Names the limit and the remedy if the file is too large.</param>
    public static byte[] ReadFile(string path, string noun, string limit)
    {
        try
        {
            using Stream input = path == "-" ? Console.OpenStandardInput() : File.OpenRead(path);
            if (BoundedInput.TryRead(input, MaxFileBytes) is { } content)
            {
                return content;
            }

            // A pipe or a device has no length, and may never end.
            string size =
                input.CanSeek && input.Length > MaxFileBytes ? $"{input.Length}" : $"more than {MaxFileBytes}";
            string source = path == "-" ? "standard input" : $"'{path}'";
            throw new ArgumentException($"The {noun} in {source} has {size} bytes; {limit}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"--file {path} cannot be read: {e.Message}", e);
        }
    }
}
