using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>Prints the records of a log, from a given start or as a named consumer.</summary>
internal static class LogReadCommand
{
    private static readonly Option<object> After = CommandLine.Option<object>(
        "--after", "CURSOR", "continue after the cursor of a record, from --json; fails if that record was lost",
        text => PartitionedPosition.TryParse(text.Trim().Trim('"'), out PartitionedPosition? position)
            ? position
            : LogCursor.Parse(text.Trim().Trim('"')));

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum records to print (default: all)", int.MaxValue);

    private static readonly Option<bool> Follow =
        new("--follow", "-f") { Description = "wait for new records until Ctrl+C", Arity = ArgumentArity.Zero };

    private static readonly Option<string> Consumer = CommandLine.Option(
        "--consumer", "NAME", "continue where this consumer stopped; --from and --since apply only to a new one",
        text => text.Length > 0 ? text : throw new FormatException("a name is expected"));

    private static readonly Option<bool> ShowHeaders =
        CommandLine.Flag("--show-headers", "print NAME=VALUE columns after each value; --json always has them");

    private delegate string LineFormat(LogRecord record, int? partition = null, PartitionedPosition? cursor = null);

    public static Command Create() => ClientContext.Define(
        new("read", "Print records in order, by default from the oldest.")
        {
            LogOptions.Name, LogOptions.From, LogOptions.Since, After, Consumer, Limit, Follow, ShowHeaders,
            LogOptions.Consistency, PartitionOptions.Number, PartitionOptions.Key,
        },
        context => OutputPipe.WhileOpenAsync(closed => context.Arguments.GetValue(Consumer) is { } name
            ? ConsumeAsync(context, name, closed)
            : ReadAsync(context, closed)),
        hasStore: false);

    private static async Task ReadAsync(ClientContext context, CancellationToken stop)
    {
        ParseResult given = context.Arguments;
        ReadConsistency level = (given.GetValue(Follow), given.GetValue(LogOptions.Consistency)) switch
        {
            (false, var chosen) => chosen ?? default,
            (true, null or { Level: ReadLevel.ConsistentPrefix }) => ReadConsistency.ConsistentPrefix,
            _ => throw new ArgumentException("--follow prints records as a node receives them. Omit --consistency."),
        };
        (LogStart? start, object? saved) = (LogOptions.StartOf(given), given.GetValue(After));
        if (start is not null && saved is not null)
        {
            throw new ArgumentException("Give only one of --from, --since and --after.");
        }

        context.IsResuming = saved is not null;
        PartitionedLog? whole = await context.OpenWholeLogAsync();
        if (whole is null ? saved is PartitionedPosition : saved is LogCursor)
        {
            throw new ArgumentException("A cursor is either of one log or partition, or of all partitions. Give one "
                + "that 'log read --json' printed for the same log and the same --partition.");
        }

        if (whole is not null)
        {
            PartitionedPosition? from = start is { } first
                ? await SeekAsync(at => whole.SeekAsync(first, at, stop), given)
                : (PartitionedPosition?)saved;
            await PrintAsync(
                context,
                given.GetValue(Follow) ? whole.SubscribeAsync(from, stop) : whole.ReadAsync(from, level, stop));
            return;
        }

        RemoteReplicatedLog log = await context.OpenLogAsync();
        LogCursor? after = start is { IsEnd: true } or { Time: not null }
            ? await SeekAsync(at => log.SeekAsync(start.Value, at, stop).AsTask(), given)
            : (LogCursor?)saved;
        IAsyncEnumerable<LogRecord> records = (given.GetValue(Follow), after) switch
        {
            (true, { } cursor) => log.SubscribeAfterAsync(cursor, stop),
            (false, { } cursor) => log.ReadAfterAsync(cursor, level, stop),
            (true, null) => log.SubscribeAsync(start?.Position ?? await OldestAsync(log, level), stop),
            (false, null) => log.ReadAsync(start?.Position ?? await OldestAsync(log, level), level, stop),
        };
        records = given.GetValue(Limit) is int limit ? records.Take(limit) : records;
        LineFormat format = FormatOf(context);
        try
        {
            await foreach (LogRecord record in records)
            {
                Console.WriteLine(format(record));
            }
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Use --from {e.FirstPosition}.", e);
        }
    }

    private static async Task PrintAsync(ClientContext context, IAsyncEnumerable<PartitionedRecord> records)
    {
        records = context.Arguments.GetValue(Limit) is int limit ? records.Take(limit) : records;
        LineFormat format = FormatOf(context);
        try
        {
            await foreach ((int partition, LogRecord record, PartitionedPosition position) in records)
            {
                Console.WriteLine(format(record, partition, position));
            }
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Use --from start.", e);
        }
    }

    private static async Task ConsumeAsync(ClientContext context, string name, CancellationToken closed)
    {
        ParseResult given = context.Arguments;
        if (given.GetValue(After) is not null || given.GetValue(LogOptions.Consistency) is not null)
        {
            throw new ArgumentException("--consumer reads from its stored position. Omit --after and --consistency.");
        }

        LogStart? start = LogOptions.StartOf(given);
        PartitionedLog? whole = await context.OpenWholeLogAsync();
        IReplicatedLog log = whole?.Partitions[0] ?? await context.OpenLogAsync();
        bool exists = (whole is null || start is not null)
            && (await log.GetInfoAsync(default, closed)).Consumers.Any(consumer => consumer.Name == name);
        string only = whole is null ? "" : " --partition NUMBER";
        string reset = $"'replication log consumer reset {whole?.Name ?? log.Name} {name} --from start{only}'";
        if (exists && start is not null)
        {
            await Console.Error.WriteLineAsync(
                $"Consumer '{name}' continues from its stored position. To move it, use 'log consumer reset'.",
                CancellationToken.None);
        }

        try
        {
            LineFormat format = FormatOf(context);
            await new ConsumerPrinter(given.GetValue(Limit)).RunAsync(
                (options, print, stop) => whole is null
                    ? log.CreateConsumer(name, options).RunAsync((record, _) => print(format(record)), stop)
                    : whole.CreateConsumer(name, options).RunAsync((i, record, _) => print(format(record, i)), stop),
                name, start ?? default, given.GetValue(Follow), closed);
        }
        catch (LogTrimmedException e)
        {
            string remedy = !exists && e.Position == start?.Position
                ? $"Use --from {e.FirstPosition}."
                : $"To skip the missing records, run {reset}.";
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} {remedy}", e);
        }
    }

    private static LineFormat FormatOf(ClientContext context)
    {
        bool showsHeaders = context.Arguments.GetValue(ShowHeaders);
        return context.IsJson ? Json : Row;

        static string Json(LogRecord record, int? partition, PartitionedPosition? cursor)
        {
            JsonObject json = DataText.ToJson(record).In(partition);
            if (cursor is not null)
            {
                json["cursor"] = cursor.ToString();
            }

            return json.ToJsonLine();
        }

        string Row(LogRecord record, int? partition, PartitionedPosition? _) =>
            $"{(partition is null ? "" : $"{partition}:")}{record.Position}\t{DataText.Escape(record.Value.Span)}"
            + (showsHeaders ? string.Concat(record.Headers.Select(Column)) : "");

        static string Column(KeyValuePair<string, string> header) =>
            "\t" + DataText.Escape(Encoding.UTF8.GetBytes($"{header.Key}={header.Value}"));
    }

    // A subscription starts at the cluster's end, not at that of a lagging node. A standby has only its own.
    private static async Task<T> SeekAsync<T>(Func<ReadConsistency, Task<T>> seek, ParseResult given)
    {
        try
        {
            return await seek(given.GetValue(LogOptions.Consistency) ?? default);
        }
        catch (NotPrimaryException) when (given.GetValue(Follow))
        {
            return await seek(ReadConsistency.ConsistentPrefix);
        }
    }

    // A log with a custom engine cannot seek.
    private static async Task<long> OldestAsync(RemoteReplicatedLog log, ReadConsistency level)
    {
        try
        {
            await log.ReadAsync(1, level).AnyAsync();
            return 1;
        }
        catch (LogTrimmedException e)
        {
            return e.FirstPosition;
        }
    }
}
