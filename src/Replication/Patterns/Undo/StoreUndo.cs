using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>Brings back what a range of revisions or times deleted or overwrote, where nothing has changed since. It is
/// safe beside other writers, and safe to interrupt and repeat.</summary>
/// <param name="partitions">The partitions of a store, or only the store.</param>
internal sealed class StoreUndo(IReadOnlyList<IKeyValueStore> partitions) : IDisposable
{
    private readonly Spool _spool = new();
    private readonly UndoLedger _ledger = new();
    private readonly List<HistoryHold> _holds = [];

    /// <summary>Gets whether all history was read, so that keys may have been written.</summary>
    public bool IsWriting { get; private set; }

    /// <returns>The report, which is valid until this object is disposed.</returns>
    public async Task<UndoReport> RunAsync(UndoOptions options, CancellationToken cancellationToken)
    {
        UndoReport report = new(_spool);

        // No partition is written before all have the history that they need.
        List<(UndoWriter Writer, SpooledList<UndoUnit> Units)> planned = [];
        foreach (IKeyValueStore store in partitions)
        {
            UndoFeed feed = new(store, RenewHolds, cancellationToken);
            SpooledList<UndoUnit> units = new(_spool, UndoUnit.Write, UndoUnit.Read);
            using UndoPlanner planner = new(feed, options, _ledger, units);
            await planner.RunAsync(revision => _holds.Add(new(store, revision))).ConfigureAwait(false);
            units.CloseBlock();
            report.IsUnproven |= planner.IsUnproven;
            UndoWriter writer = new(store, feed, planner.Selection, _ledger, report, options.DryRun, cancellationToken);
            planned.Add((writer, units));
        }

        IsWriting = !options.DryRun;
        foreach ((UndoWriter writer, SpooledList<UndoUnit> units) in planned)
        {
            await writer.RunAsync(units.Read(isReversed: true)).ConfigureAwait(false);
        }

        // After a failure the holds stay until they expire, so that the next run finds the same history.
        await Task.WhenAll(_holds.Select(hold => hold.EndAsync(lingers: false))).ConfigureAwait(false);
        return report;
    }

    public void Dispose()
    {
        _ledger.Dispose();
        _spool.Dispose();
    }

    private void RenewHolds() => _holds.ForEach(hold => hold.RenewIfDue(isLastPage: false));
}
