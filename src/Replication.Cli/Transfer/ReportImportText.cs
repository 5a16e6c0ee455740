using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Patterns.Transfer;

namespace Replication.Cli.Transfer;

/// <summary>The import of one file of reports, and the store or log that it goes to.</summary>
internal sealed record NamedImport(string Name, ReportImport Import);

/// <summary>Prints what the import of divergence reports has done.</summary>
internal static class ReportImportText
{
    /// <summary>Saves the decisions, prints the summary, and fails if anything needs a decision.</summary>
    /// <param name="context">The command.</param>
    /// <param name="imports">The imports that have ended.</param>
    /// <param name="decisions">The file for the items that need a decision.</param>
    /// <param name="orphans">The files whose store or log the primary has deleted or replaced.</param>
    public static async Task FinishAsync(
        ClientContext context, IReadOnlyList<NamedImport> imports, string decisions, IReadOnlyList<string> orphans)
    {
        ReportImport[] all = [.. imports.Select(each => each.Import)];
        ImportSummary total = SumOf(all);
        bool isDryRun = all is [{ Options.DryRun: true }, ..];
        bool isOpen = total.NeedDecision > 0;

        // The file of an earlier run is emptied once nothing is left to decide.
        string? problem =
            isOpen || File.Exists(decisions) ? await DecisionsFile.TryWriteAsync(decisions, imports) : null;
        string? file = isOpen && problem is null ? decisions : null;
        IEnumerable<string> lines = Describe(all, total, isDryRun, file).Concat(orphans.Select(
            orphan => $"Not imported, because the primary has deleted or replaced its store or log: {orphan}"));
        context.Print(
            string.Join(Environment.NewLine, lines),
            new()
            {
                ["broughtBack"] = total.BroughtBack,
                ["broughtBackBefore"] = total.BroughtBackBefore,
                ["needDecision"] = total.NeedDecision,
                ["transactionsToDecide"] = all.Sum(import => import.UnresolvedRevisions),
                ["decisionsFile"] = file,
                ["effectsBroughtBack"] = total.EffectsBroughtBack,
                ["effectsLeftToConsumers"] = total.EffectsLeftToConsumers,
                ["filesNotImported"] = orphans.ToJsonArray(),
                ["records"] = all.Sum(import => import.Result.Records),
                ["imported"] = all.Sum(import => import.Result.Imported),
                ["skipped"] = all.Sum(import => import.Result.Skipped),
                ["importedBefore"] = all.Sum(import => import.Repeated),
                ["unresolved"] = all.Sum(import => import.Result.Unresolved),
            });
        if (isOpen || orphans.Count > 0)
        {
            throw new NodeException(ExitCode.ConditionFailed, !isOpen
                ? "If you need the writes of such a file, import it by itself with --store or --log, and "
                    + "--allow-unproven."
                : problem is not null
                    ? $"{decisions} cannot be written: {problem} Repeat the import with --decisions FILE."
                : isDryRun ? "Some items would need a decision. Nothing was imported."
                : "Decide once for each revision in that file, and repeat the requests that still apply through your "
                    + "service. Consumers then make their effects, so do not copy a lost value that includes one.");
        }
    }

    private static ImportSummary SumOf(IEnumerable<ReportImport> imports)
    {
        ImportSummary[] all = [.. imports.Select(import => import.Summary)];
        return new(all.Sum(each => each.BroughtBack), all.Sum(each => each.BroughtBackBefore))
        {
            NeedDecision = all.Sum(each => each.NeedDecision),
            EffectsBroughtBack = all.Sum(each => each.EffectsBroughtBack),
            EffectsLeftToConsumers = all.Sum(each => each.EffectsLeftToConsumers),
            EventsLeftToStores = all.Sum(each => each.EventsLeftToStores),
        };
    }

    private static IEnumerable<string> Describe(ReportImport[] all, ImportSummary total, bool isDryRun, string? file)
    {
        string broughtBack = isDryRun ? "to bring back" : "brought back";
        foreach (IGrouping<bool, ReportImport> kind in all.GroupBy(import => import.IsLog).OrderBy(kind => kind.Key))
        {
            ImportSummary summary = SumOf(kind);
            yield return $"{(kind.Key ? "Records" : "Items")} {broughtBack}: {summary.BroughtBack:N0}"
                + (summary.BroughtBackBefore == 0 ? "." : $" ({summary.BroughtBackBefore:N0} by an earlier run).");
            if (!kind.Key)
            {
                yield return $"Items that need a decision: {summary.NeedDecision:N0}."
                    + (summary.NeedDecision == 0 ? ""
                        : $" Transactions that wrote them: {kind.Sum(import => import.UnresolvedRevisions):N0}.")
                    + (file is null ? "" : $" The lost and current values are in {file}");
            }
        }

        if (total.EffectsBroughtBack + total.EffectsLeftToConsumers > 0)
        {
            yield return $"Effects of consumers {broughtBack}: {total.EffectsBroughtBack:N0}."
                + (total.EffectsLeftToConsumers == 0 ? ""
                    : $" Left to the consumers, which make each once: {total.EffectsLeftToConsumers:N0}.");
        }

        if (total.EventsLeftToStores > 0)
        {
            yield return $"Outbox events that come back with their writes instead: {total.EventsLeftToStores:N0}.";
        }
    }
}
