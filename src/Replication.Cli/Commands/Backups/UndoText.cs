using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Undo;

namespace Replication.Cli.Commands;

/// <summary>Prints the result of an undo: a summary, and then one line for each change worth a look.</summary>
internal static class UndoText
{
    public static void Print(ClientContext context, UndoReport report, bool isDryRun, bool withGroups)
    {
        context.Print(string.Join(Environment.NewLine, Summarize(report, isDryRun)), new()
        {
            ["dryRun"] = isDryRun,
            ["undone"] = report.CountOf(UndoOutcome.Undone),
            ["alreadyUndone"] = report.CountOf(UndoOutcome.AlreadyUndone),
            ["needDecision"] = report.NeedDecision,
            ["expired"] = report.CountOf(UndoOutcome.Expired),
            ["withEvents"] = report.WithEvents,
            ["effects"] = report.Effects,
            ["inSteps"] = report.InSteps,
            ["unproven"] = report.IsUnproven,
        });
        foreach (UndoRow row in report.Rows.Where(row => row.Outcome >= UndoOutcome.Expired)
            .Concat(isDryRun ? report.Rows.Where(row => row.Outcome == UndoOutcome.Undone) : []))
        {
            string action =
                row.Outcome != UndoOutcome.Undone ? "skip" : row.Kind == ChangeKind.Created ? "delete" : "put";
            string reason = ReasonOf(row);
            string revision = withGroups ? $"{row.Group}:{row.Revision}" : $"{row.Revision}";
            context.Print($"{action}\t{revision}\t{DataText.Escape(row.Key)}\t{reason}", new JsonObject
            {
                { "action", action },
                { "group", row.Group },
                { "revision", row.Revision },
                DataText.Property("key", row.Key),
                { "reason", reason },
            });
        }
    }

    private static IEnumerable<string> Summarize(UndoReport report, bool isDryRun)
    {
        yield return $"{(isDryRun ? "Would undo" : "Undid")} {report.CountOf(UndoOutcome.Undone):N0} changes: "
            + $"{report.CountUndone(ChangeKind.Deleted):N0} deletes, {report.CountUndone(ChangeKind.Overwritten):N0} "
            + $"overwrites, and {report.CountUndone(ChangeKind.Created):N0} keys that their transactions created.";
        (long Count, string Text)[] lines =
        [
            (report.CountOf(UndoOutcome.AlreadyUndone), "Undone by an earlier run"),
            (report.NeedDecision, "Skipped, and listed below for your decision"),
            (report.CountOf(UndoOutcome.Expired), "Skipped, because the old value has or may have expired"),
            (report.WithEvents, "Undone transactions whose events stay published"),
            (report.Effects, "Undone effects of consumers, which repeat them only after a reset"),
            (report.InSteps, "Transactions too large to undo atomically, so undone in steps"),
        ];
        foreach ((long count, string text) in lines.Where(line => line.Count > 0))
        {
            yield return $"{text}: {count:N0}.";
        }

        if (report.IsUnproven)
        {
            yield return "Part of the history is missing. Keys that were deleted in that part get their values from "
                + "the backup before it, which may be outdated. Overwrites in that part stay.";
        }
    }

    private static string ReasonOf(UndoRow row) => (row.Outcome, row.Kind) switch
    {
        (UndoOutcome.Expired, _) => "expired",
        (UndoOutcome.Changed, _) => "changed",
        (UndoOutcome.InSkippedTransaction, _) => "transaction",
        (UndoOutcome.Refused, _) => "refused",
        (_, ChangeKind.Deleted) => "deleted",
        (_, ChangeKind.Overwritten) => "overwritten",
        _ => "created",
    };
}
