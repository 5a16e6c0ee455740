using Replication.Geo.State;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>Saves the changes after a cut as the rows of one divergence report.</summary>
internal sealed class DivergenceWriter(LinkedReplica replica, CopyPipeline pipeline, long id)
{
    private readonly List<ShippedChange> _row = [];
    private long _rows;
    private long _bytes;

    /// <summary>Finds the report that a fenced group has saved already. Such a group does not change.</summary>
    public static DivergenceReport? FindSaved(GroupHead head, long cut) => Array.Find(
        head.Geo.Reports,
        each => head.Geo is { Role: GeoRole.Fenced } && each.Id == head.Geo.FailbackReportId
            && (each.FirstRevision, each.LastRevision) == (cut + 1, head.Revision));

    /// <summary>Saves a fenced group's writes after a cut, and discards nothing. Null if there are none.</summary>
    public static async Task<DivergenceReport?> SaveAsync(LinkedReplica replica, GroupHead head, Link link, long cut)
    {
        DivergenceReport? report = FindSaved(head, cut);
        if (report is null && cut < head.Revision)
        {
            CopyPipeline pipeline = head.Geo.Reports.Length < LinkChecks.MaxReports
                ? new(replica, head)
                : throw LinkChecks.TooManyReports();
            report = await new DivergenceWriter(replica, pipeline, head.Geo.LastReportId + 1).WriteAsync(link, cut)
                .ConfigureAwait(false);
            GeoState next = LinkRules.WithReport(head.Geo, report) with { FailbackReportId = report.Id };
            await pipeline.SendAsync(pipeline.Command(LinkStep.SetState) with { State = next }).ConfigureAwait(false);
            await pipeline.DrainAsync().ConfigureAwait(false);
        }

        return report;
    }

    public async Task<DivergenceReport> WriteAsync(Link link, long cut)
    {
        // An interrupted attempt may have left rows.
        await pipeline.SendAsync(pipeline.Command(LinkStep.DeleteReport) with { Number = id }).ConfigureAwait(false);
        using EngineSnapshot state = replica.Capture();
        long last = ((GroupHead)state.Metadata!).Revision;
        bool isComplete = replica.Data.ReadChanges(state, cut, [], maxBytes: 1) is not null;
        long count = 0;
        foreach (var change in isComplete ? Changes(state, cut, last) : replica.Data.ReadDifferences(state, cut))
        {
            if (_bytes + change.Bytes > replica.BatchBytes)
            {
                await FlushAsync().ConfigureAwait(false);
            }

            _row.Add(change);
            _bytes += change.Bytes;
            count++;
        }

        await FlushAsync().ConfigureAwait(false);
        return new DivergenceReport(id, link.Name, cut + 1, last, count, isComplete)
        {
            HistoryId = SharedHistoryAt(((GroupHead)state.Metadata!).Epochs, cut),
        };
    }

    // The cut is also 0 if the source has unrelated data. Its snapshot then lacks that history.
    private long SharedHistoryAt(HistoryEpoch[] epochs, long cut)
    {
        // An inbox knows a lost record by the history in which it was appended, which can start at the cut.
        bool isLog = replica.Data.Kind == GroupKind.ReplicatedLog;
        long history = epochs.LastOrDefault(
            epoch => epoch.AfterRevision < cut || (isLog && epoch.AfterRevision == cut && IsShared(epoch.HistoryId)),
            epochs[0]).HistoryId;
        return cut > 0 || IsShared(history) ? history : 0;

        bool IsShared(long id) => pipeline.Progress.Seed?.At.Epochs.Any(epoch => epoch.HistoryId == id) == true;
    }

    private IEnumerable<ShippedChange> Changes(EngineSnapshot state, long after, long last)
    {
        while (after < last)
        {
            (List<ShippedChange> changes, after, _) =
                replica.Data.ReadChanges(state, after, [], replica.BatchBytes)!.Value;
            foreach (ShippedChange change in changes)
            {
                yield return change;
            }
        }
    }

    private async Task FlushAsync()
    {
        if (_row.Count > 0)
        {
            await pipeline.SendAsync(pipeline.Command(LinkStep.AddReportRow) with
            {
                Number = LinkMachine.ReportRowOf(id, _rows++),
                Payload = ShippedChange.Encode(_row),
            }).ConfigureAwait(false);
            _row.Clear();
            _bytes = 0;
        }
    }
}
