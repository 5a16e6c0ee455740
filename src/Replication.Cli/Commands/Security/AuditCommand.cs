using System.CommandLine;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Replication.Access;
using Replication.Cli.Output;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Prints the events of the replicated audit log.</summary>
internal static class AuditCommand
{
    private static readonly string Kinds = string.Join(", ", Enum.GetNames<AuditKind>());

    private static readonly Option<string> LogName =
        CommandLine.Option("--log", "NAME", "the audit log (default: audit)", text => text);

    private static readonly Option<AuditKind?> Kind = CommandLine.Option<AuditKind?>(
        "--kind", "KIND", $"only one of {Kinds}",
        text => text.All(char.IsLetter) && Enum.TryParse(text, ignoreCase: true, out AuditKind kind)
            ? kind
            : throw new FormatException($"one of {Kinds} is expected"));

    private static readonly Option<string> Caller =
        CommandLine.Option("--principal", "TEXT", "only callers whose name contains this", text => text);

    private static readonly Option<TimeSpan?> Since = CommandLine.Option<TimeSpan?>(
        "--since", "DURATION", "only events of at most this age", text => Quantities.Duration(text));

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum events to print (default: all)", int.MaxValue);

    private static readonly Option<bool> Follow =
        new("--follow", "-f") { Description = "wait for new events until Ctrl+C", Arity = ArgumentArity.Zero };

    private static readonly Option<ReadConsistency> Consistency = CommandLine.Option(
        "--consistency", "LEVEL", "linearizable (default), or prefix, which needs no quorum and --follow always uses",
        ReadConsistency.Parse);

    public static Command Create() => ClientContext.Define(
        new("audit", "Print audit events, oldest first.") { LogName, Kind, Caller, Since, Limit, Follow, Consistency },
        context => OutputPipe.WhileOpenAsync(stop => PrintAsync(context, stop)), hasStore: false);

    private static async Task PrintAsync(ClientContext context, CancellationToken stop)
    {
        ParseResult given = context.Arguments;
        DateTimeOffset now = DateTimeOffset.UtcNow;
        await context.GetGroupsAsync();
        RemoteReplicatedLog log = context.Client.ReplicatedLog(given.GetValue(LogName) ?? "audit");
        Dictionary<string, Guid> lastByNode = [];
        long remaining = given.GetValue(Limit) ?? long.MaxValue;
        await foreach (LogRecord record in ReadAsync(log, given, stop))
        {
            if (AuditEvent.FromJson(record.Value.Span) is not { } entry)
            {
                await Console.Error.WriteLineAsync(
                    $"Record {record.Position} is not a known audit event; skipped.", CancellationToken.None);
                continue;
            }

            bool isRetry = lastByNode.TryGetValue(entry.Node ?? "", out Guid last) && last == entry.Id;
            lastByNode[entry.Node ?? ""] = entry.Id;
            if (isRetry || now - entry.Time > given.GetValue(Since) || !Matches(entry, given))
            {
                continue;
            }

            Console.WriteLine(context.IsJson ? JsonNode.Parse(entry.ToJson())!.ToJsonLine() : Row(entry));
            if (--remaining == 0)
            {
                return;
            }
        }
    }

    private static bool Matches(AuditEvent entry, ParseResult given) =>
        (given.GetValue(Kind) ?? entry.Kind) == entry.Kind
        && (entry.Principal ?? "").Contains(given.GetValue(Caller) ?? "", StringComparison.Ordinal);

    // The nodes may trim the log while it is being read.
    private static async IAsyncEnumerable<LogRecord> ReadAsync(
        RemoteReplicatedLog log, ParseResult given, [EnumeratorCancellation] CancellationToken stop)
    {
        bool hasRead = false;
        for (long from = 1; ;)
        {
            await using IAsyncEnumerator<LogRecord> records = (given.GetValue(Follow)
                ? log.SubscribeAsync(from, cancellationToken: stop)
                : log.ReadAsync(from, given.GetValue(Consistency), stop)).GetAsyncEnumerator(stop);
            while (true)
            {
                try
                {
                    if (!await records.MoveNextAsync())
                    {
                        yield break;
                    }
                }
                catch (LogTrimmedException e) when (hasRead && !given.GetValue(Follow))
                {
                    throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Repeat the command.", e);
                }
                catch (LogTrimmedException e)
                {
                    from = e.FirstPosition;
                    await Console.Error.WriteLineAsync(
                        $"Records {e.Position} to {from - 1} were trimmed.", CancellationToken.None);
                    break;
                }

                hasRead = true;
                yield return records.Current;
            }
        }
    }

    private static string Row(AuditEvent entry)
    {
        string?[] cells =
        [
            $"{entry.Time:u}", entry.Node, entry.Count > 1 ? $"{entry.Kind} x{entry.Count}" : $"{entry.Kind}",
            entry.Principal, entry.Operation, entry.Store, entry.Target, entry.Detail,
        ];
        return string.Join('\t', cells.Select(cell => DataText.Printable(cell ?? "-")));
    }
}
