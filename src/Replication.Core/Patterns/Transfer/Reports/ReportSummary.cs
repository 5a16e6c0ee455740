namespace Replication.Patterns.Transfer;

/// <summary>What the first line of an exported divergence report says about the whole report.</summary>
/// <param name="Cut">The last revision or position that was not lost.</param>
/// <param name="Changes">How many lines the report has.</param>
/// <param name="IsComplete">Whether it has every change, and not only the final state.</param>
/// <param name="HistoryId">The history in which the cut lies; 0 if unknown.</param>
/// <param name="ExportedAt">The revision that the exporting cluster had copied from its new source. No import of this
/// file made a change up to it, however much the change resembles a lost one.</param>
internal sealed record ReportSummary(long Cut, long Changes, bool IsComplete, long HistoryId, long ExportedAt)
{
    public const int Format = 1;

    /// <summary>Gets the store or log that lost the writes; null if the file does not say.</summary>
    public string? Name { get; init; }
}
