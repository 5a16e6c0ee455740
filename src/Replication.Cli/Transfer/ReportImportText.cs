using Replication.Cli.Commands;
using Replication.Transfer;

namespace Replication.Cli.Transfer;

/// <summary>Prints what the import of a divergence report has done.</summary>
internal static class ReportImportText
{
    /// <summary>Saves the decisions, prints the summary, and fails if an item needs a decision.</summary>
    public static async Task FinishAsync(ClientContext context, ReportImport import, bool isLog, string decisions)
    {
        ImportSummary summary = import.Summary;
        bool isOpen = summary.NeedDecision > 0;

        // The file of an earlier run is emptied once nothing is left to decide.
        string? problem = isOpen || File.Exists(decisions)
            ? await DecisionsFile.TryWriteAsync(decisions, import.ReadDecisionsAsync(default))
            : null;
        string? file = isOpen && problem is null ? decisions : null;
        context.Print(
            string.Join(Environment.NewLine, Describe(summary, import.Options.DryRun, isLog, file)),
            new()
            {
                ["broughtBack"] = summary.BroughtBack,
                ["broughtBackBefore"] = summary.BroughtBackBefore,
                ["needDecision"] = summary.NeedDecision,
                ["decisionsFile"] = file,
                ["effectsBroughtBack"] = summary.EffectsBroughtBack,
                ["effectsLeftToConsumers"] = summary.EffectsLeftToConsumers,
                ["records"] = import.Result.Records,
                ["imported"] = import.Result.Imported,
                ["skipped"] = import.Result.Skipped,
                ["importedBefore"] = import.Repeated,
                ["unresolved"] = import.Result.Unresolved,
            });
        if (isOpen)
        {
            throw new NodeException(ExitCode.ConditionFailed, problem is not null
                ? $"{decisions} cannot be written: {problem} Repeat the import with --decisions FILE."
                : import.Options.DryRun ? "Some items would need a decision. Nothing was imported."
                : "Review these items, and repeat the requests that still apply through your service. Consumers then "
                    + "make their effects, so do not copy a lost value that includes one.");
        }
    }

    private static IEnumerable<string> Describe(ImportSummary summary, bool isDryRun, bool isLog, string? file)
    {
        string broughtBack = isDryRun ? "to bring back" : "brought back";
        yield return $"{(isLog ? "Records" : "Items")} {broughtBack}: {summary.BroughtBack:N0}"
            + (summary.BroughtBackBefore == 0 ? "." : $" ({summary.BroughtBackBefore:N0} by an earlier run).");
        if (!isLog)
        {
            yield return $"Items that need a decision: {summary.NeedDecision:N0}."
                + (file is null ? "" : $" Their lost and current values are in {file}");
        }

        if (summary.EffectsBroughtBack + summary.EffectsLeftToConsumers > 0)
        {
            yield return $"Effects of consumers {broughtBack}: {summary.EffectsBroughtBack:N0}."
                + (summary.EffectsLeftToConsumers == 0 ? ""
                    : $" Left to the consumers, which make each once: {summary.EffectsLeftToConsumers:N0}.");
        }

        if (summary.EventsLeftToStores > 0)
        {
            yield return $"Outbox events that come back with their writes instead: {summary.EventsLeftToStores:N0}.";
        }
    }
}
