using System.CommandLine;
using System.Text;
using Replication.Cli.Output;
using Replication.Errors;
using Replication.Grpc;
using Replication.Kv;
using Replication.Log;

namespace Replication.Cli.Commands;

/// <summary>Prints the records of a log, from a given start or as a named consumer.</summary>
internal static class LogReadCommand
{
    private static readonly Option<LogCursor?> After = CommandLine.Option<LogCursor?>(
        "--after", "CURSOR", "continue after the cursor of a record, from --json; fails if that record was lost",
        text => LogCursor.Parse(text.Trim().Trim('"')));

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum records to print (default: all)", int.MaxValue);

    private static readonly Option<bool> Follow =
        new("--follow", "-f") { Description = "wait for new records until Ctrl+C", Arity = ArgumentArity.Zero };

    private static readonly Option<string> Consumer = CommandLine.Option(
        "--consumer", "NAME", "continue where this consumer stopped; --from and --since apply only to a new one",
        text => text.Length > 0 ? text : throw new FormatException("a name is expected"));

    private static readonly Option<bool> ShowHeaders =
        CommandLine.Flag("--show-headers", "print NAME=VALUE columns after each value; --json always has them");

    public static Command Create() => ClientContext.Define(
        new("read", "Print records in order, by default from the oldest.")
        {
            LogOptions.Name, LogOptions.From, LogOptions.Since, After, Consumer, Limit, Follow, ShowHeaders,
            LogOptions.Consistency,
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
        (LogStart? start, LogCursor? after) = (LogOptions.StartOf(given), given.GetValue(After));
        if (start is not null && after is not null)
        {
            throw new ArgumentException("Give only one of --from, --since and --after.");
        }

        context.IsResuming = after is not null;
        RemoteReplicatedLog log = await context.OpenLogAsync();
        after = start is { IsEnd: true } or { Time: not null } ? await SeekAsync(log, start.Value, given) : after;
        IAsyncEnumerable<LogRecord> records = (given.GetValue(Follow), after) switch
        {
            (true, { } cursor) => log.SubscribeAfterAsync(cursor, stop),
            (false, { } cursor) => log.ReadAfterAsync(cursor, level, stop),
            (true, null) => log.SubscribeAsync(start?.Position ?? await OldestAsync(log, level), stop),
            (false, null) => log.ReadAsync(start?.Position ?? await OldestAsync(log, level), level, stop),
        };
        records = given.GetValue(Limit) is int limit ? records.Take(limit) : records;
        Func<LogRecord, string> format = FormatOf(context);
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

    private static async Task ConsumeAsync(ClientContext context, string name, CancellationToken closed)
    {
        ParseResult given = context.Arguments;
        if (given.GetValue(After) is not null || given.GetValue(LogOptions.Consistency) is not null)
        {
            throw new ArgumentException("--consumer reads from its stored position. Omit --after and --consistency.");
        }

        LogStart? start = LogOptions.StartOf(given);
        RemoteReplicatedLog log = await context.OpenLogAsync();
        bool exists = (await log.GetInfoAsync(default, closed)).Consumers.Any(consumer => consumer.Name == name);
        string reset = $"'replication log consumer reset {log.Name} {name} --from start'";
        if (exists && start is not null)
        {
            await Console.Error.WriteLineAsync(
                $"Consumer '{name}' continues from its stored position. To move it, use 'log consumer reset'.");
        }

        try
        {
            await new ConsumerPrinter(FormatOf(context), given.GetValue(Limit))
                .RunAsync(log, name, start ?? default, given.GetValue(Follow), closed);
        }
        catch (LogTrimmedException e)
        {
            string remedy = !exists && e.Position == start?.Position
                ? $"Use --from {e.FirstPosition}."
                : $"To skip the missing records, run {reset}.";
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} {remedy}", e);
        }
    }

    private static Func<LogRecord, string> FormatOf(ClientContext context)
    {
        return context.IsJson ? record => DataText.ToJson(record).ToJsonString()
            : context.Arguments.GetValue(ShowHeaders) ? record => Row(record) + string.Concat(record.Headers.Select(
                header => "\t" + DataText.Escape(Encoding.UTF8.GetBytes($"{header.Key}={header.Value}"))))
            : Row;

        static string Row(LogRecord record) => $"{record.Position}\t{DataText.Escape(record.Value.Span)}";
    }

    // A subscription starts at the cluster's end, not at that of a lagging node. A standby has only its own.
    private static async Task<LogCursor> SeekAsync(RemoteReplicatedLog log, LogStart start, ParseResult given)
    {
        try
        {
            return await log.SeekAsync(start, given.GetValue(LogOptions.Consistency) ?? default);
        }
        catch (NotPrimaryException) when (given.GetValue(Follow))
        {
            return await log.SeekAsync(start, ReadConsistency.ConsistentPrefix);
        }
    }

    // Release 0.2 cannot seek.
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
