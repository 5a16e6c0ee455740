using System.CommandLine;
using Replication.Cli.Output;
using Replication.Errors;
using Replication.Grpc;
using Replication.Kv;
using Replication.Log;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>The commands for replicated logs.</summary>
internal static class LogCommands
{
    private static readonly Argument<string> Name = new("LOG") { Description = "a name from the nodes' --logs" };

    private static readonly Option<long?> From = CommandLine.Option<long?>(
        "--from", "POSITION", "first position (default: the oldest record)",
        text => Quantities.LongCount(text) is > 0 and long position
            ? position
            : throw new FormatException("positions start at 1"));

    private static readonly Option<LogCursor?> After = CommandLine.Option<LogCursor?>(
        "--after", "CURSOR", "continue after the cursor of a record, from --json; fails if that record was lost",
        text => LogCursor.Parse(text.Trim().Trim('"')));

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum records to print (default: all)", int.MaxValue);

    private static readonly Option<bool> Follow =
        new("--follow", "-f") { Description = "wait for new records until Ctrl+C", Arity = ArgumentArity.Zero };

    private static readonly Option<WriteDurability> Durability = CommandLine.Option(
        "--durability", "LEVEL", "quorum (default), all, regions:N, regions:NAME,NAME or geo:LINK",
        WriteDurability.Parse);

    private static readonly Option<ReadConsistency?> Consistency = CommandLine.Option<ReadConsistency?>(
        "--consistency", "LEVEL", "linearizable (default), lease, bounded:2s or prefix; a standby serves the last two",
        text => ReadConsistency.Parse(text));

    public static Command Create() => new("log", "Append to or read a replicated log.")
    {
        ClientContext.Define(
            new("append", "Append a record and print its position.")
            {
                Name, KeyCommands.Value, KeyCommands.ValueFile, Durability,
            },
            AppendAsync, hasStore: false),
        ClientContext.Define(
            new("read", "Print records in order.") { Name, From, After, Limit, Follow, Consistency },
            context => OutputPipe.WhileOpenAsync(stop => ReadAsync(context, stop)), hasStore: false),
    };

    private static async Task AppendAsync(ClientContext context)
    {
        byte[] value = KeyCommands.ValueOf(context);
        RemoteReplicatedLog log = await OpenAsync(context);
        LogAppendResult result = await log.WithDurability(context.Arguments.GetValue(Durability)).AppendAsync(value);
        KeyCommands.RequireCommitted(result.Outcome, result.Reason);
        if (context.IsJson)
        {
            ReportLine.Write(new() { ["outcome"] = "committed", ["position"] = result.Position });
        }
        else
        {
            Console.WriteLine(result.Position);
        }
    }

    private static async Task ReadAsync(ClientContext context, CancellationToken stop)
    {
        ReadConsistency level = (context.Arguments.GetValue(Follow), context.Arguments.GetValue(Consistency)) switch
        {
            (false, var given) => given ?? default,
            (true, null or { Level: ReadLevel.ConsistentPrefix }) => ReadConsistency.ConsistentPrefix,
            _ => throw new ArgumentException("--follow prints records as a node receives them. Omit --consistency."),
        };
        (long? from, LogCursor? after) = (context.Arguments.GetValue(From), context.Arguments.GetValue(After));
        if (from is not null && after is not null)
        {
            throw new ArgumentException("Give either --from or --after.");
        }

        context.IsResuming = after is not null;
        RemoteReplicatedLog log = await OpenAsync(context);
        IAsyncEnumerable<LogRecord> records = (context.Arguments.GetValue(Follow), after) switch
        {
            (true, { } cursor) => log.SubscribeAfterAsync(cursor, stop),
            (false, { } cursor) => log.ReadAfterAsync(cursor, level, stop),
            (true, null) => log.SubscribeAsync(from ?? await OldestAsync(log, level), stop),
            (false, null) => log.ReadAsync(from ?? await OldestAsync(log, level), level, stop),
        };
        records = context.Arguments.GetValue(Limit) is int limit ? records.Take(limit) : records;
        try
        {
            await foreach (LogRecord record in records)
            {
                Console.WriteLine(context.IsJson
                    ? DataText.ToJson(record).ToJsonString()
                    : $"{record.Position}\t{DataText.Escape(record.Value.Span)}");
            }
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Use --from {e.FirstPosition}.", e);
        }
    }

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

    // Connects first, because a rejected write does not say why no node could be reached.
    private static async Task<RemoteReplicatedLog> OpenAsync(ClientContext context)
    {
        await context.GetGroupsAsync();
        return context.Client.ReplicatedLog(context.Arguments.GetRequiredValue(Name));
    }
}
