using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Transfer;

namespace Replication.Cli.Transfer;

/// <summary>Prints what the import of a divergence report has done.</summary>
internal static class ReportImportText
{
    public static void Print(ClientContext context, SkippedRevision revision, bool isLog)
    {
        string key = $"key '{DataText.Escape(revision.Key.Span)}'";
        string reason = revision.Reason switch
        {
            SkipReason.Changed => $"{(revision.Key.IsEmpty ? "a key" : key)} has changed since",
            SkipReason.FollowsSkipped => $"it shares {key} with a skipped revision",
            SkipReason.Leased => $"{key} belongs to a lease",
            SkipReason.TooLarge when isLog => "the batch is too large for one append",
            SkipReason.TooLarge => "with a condition for each key, it exceeds the limits of a transaction",
            SkipReason.RefusedByIndex =>
                $"index '{revision.IndexName}' refuses a value that is a duplicate, too large or not a JSON object",
            SkipReason.NoEffect => "its keys have expired or are already absent",
            SkipReason.Internal => "it has only locks, elections or deletes of the outbox relay",
            _ when isLog => "it has outbox events, which come back with the store's report",
            _ => "it has only events that their log already has",
        };
        JsonObject json = new()
        {
            ["report"] = revision.ReportId,
            ["revision"] = revision.Revision,
            ["line"] = revision.Line,
            ["changes"] = revision.Changes,
            ["reason"] = JsonNamingPolicy.CamelCase.ConvertName($"{revision.Reason}"),
            ["unresolved"] = revision.IsUnresolved,
        };
        if (revision.Partition is int partition)
        {
            json.Insert(0, "partition", partition);
        }

        if (!revision.Key.IsEmpty)
        {
            json.Add(DataText.Property("key", revision.Key.Span));
        }

        if (revision.IndexName is { } index)
        {
            json["index"] = index;
        }

        string what = revision.Revision == 0 ? "a delete" : $"{(isLog ? "position" : "revision")} {revision.Revision}";
        context.Print($"Line {revision.Line}: skipped {what}: {reason}.", json);
    }

    /// <summary>Prints the counts, and fails if a write stays lost.</summary>
    public static void Finish(ClientContext context, ReportImport import)
    {
        (long records, long imported, long skipped) = import.Result;
        long unresolved = import.Result.Unresolved;
        string done = import.Options.DryRun ? $"Would import {records - skipped:N0}" : $"Imported {imported:N0}";
        context.Print(
            $"{done} of {records:N0} changes."
            + (import.Repeated == 0 ? "" : $" An earlier run imported {import.Repeated:N0}."),
            new()
            {
                ["records"] = records,
                ["imported"] = imported,
                ["skipped"] = skipped,
                ["importedBefore"] = import.Repeated,
                ["unresolved"] = unresolved,
            });
        if (unresolved > 0)
        {
            throw new NodeException(ExitCode.ConditionFailed, $"Changes that stay lost: {unresolved:N0}. Review the "
                + "listed lines, and make the writes that still apply yourself.");
        }
    }
}
