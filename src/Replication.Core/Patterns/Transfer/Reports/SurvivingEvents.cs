using Replication.Log;
using Replication.Patterns.Collections;

namespace Replication.Patterns.Transfer;

/// <summary>Finds the outbox events that only a log's report still has, although their writes survived.</summary>
/// <remarks>A relay keeps its rows until the log's standby has the events, so such events are rare. They remain if it
/// gave up after a day, if the copy had stopped, or if it ran release 0.5 with single links.</remarks>
internal sealed class SurvivingEvents(ReportImport import, StagedReport report, IReplicatedLog log)
{
    public static bool IsEvent(LostChange change) => change.Record.DecodeHeaders() is { } headers
        && headers.ContainsKey(OutboxEvent.IdHeader) && headers.ContainsKey(OutboxEvent.TypeHeader)
        && headers.ContainsKey(OutboxEvent.KeyHeader);

    public static string IdOf(LostChange change) => change.Record.DecodeHeaders()![OutboxEvent.IdHeader];

    /// <summary>Gets their ids.</summary>
    public async Task<HashSet<string>> FindAsync(CancellationToken stop)
    {
        List<(OutboxOrigin Origin, string[] Ids, long Time)> batches = [];
        foreach (List<LostChange> batch in report.ReadRevisions(isLog: true, stop))
        {
            if (batch.TrueForAll(IsEvent)
                && OutboxOrigin.TryParse(batch[^1].Record.DecodeHeaders()!.GetValueOrDefault(OutboxOrigin.Header))
                    is { } origin)
            {
                batches.Add((origin, [.. batch.Select(IdOf)], batch[0].Timestamp.UnixMilliseconds));
            }
        }

        if (batches is [] || import.Options.OpenStore is not { } open)
        {
            return [];
        }

        // The outboxes are read before the log, so an event that a relay moves meanwhile is seen in one of them.
        HashSet<string> missing = [.. batches.SelectMany(batch => batch.Ids)];
        Dictionary<string, (IKeyValueStore Store, long Revision)> stores = [];
        foreach (string name in batches.Select(batch => batch.Origin.Store).Distinct())
        {
            try
            {
                IKeyValueStore store = open(name);
                stores[name] = (store, await RemoveWaitingAsync(store, missing, stop).ConfigureAwait(false));
            }
            catch (GroupNotFoundException)
            {
                // No write of that store survived.
            }
        }

        await LostEvents.SearchAsync(log, batches[0].Time, id => missing.Remove(id), stop).ConfigureAwait(false);
        HashSet<string> found = [];
        foreach ((OutboxOrigin origin, string[] ids, _) in batches.Where(batch => missing.Overlaps(batch.Ids)))
        {
            // If the last write of a batch was lost, so was the relay's delete, and the other rows still wait.
            if (stores.TryGetValue(origin.Store, out var at) && origin.Revision <= at.Revision
                && await HasSurvivedAsync(at.Store, origin.Revision, ids, stop).ConfigureAwait(false))
            {
                found.UnionWith(ids.Where(missing.Contains));
            }
        }

        return found;
    }

    // Returns the store's revision.
    private async Task<long> RemoveWaitingAsync(IKeyValueStore store, HashSet<string> missing, CancellationToken stop)
    {
        RangeQuery query = new(OutboxRows.RangeOf(log.Name));
        while (true)
        {
            KeyValuePage page = await Import
                .RetryAsync(() => store.ReadRangeAsync(query, ReadConsistency.Linearizable, stop).AsTask(), stop)
                .ConfigureAwait(false);
            missing.ExceptWith(page.Items.Select(row => ReportKeys.EventHeaderOf(row, OutboxEvent.IdHeader) ?? ""));
            if (!page.HasMore)
            {
                return page.Position.Revision;
            }

            query = query.ContinueAfter(page.Items[^1].Key);
        }
    }

    // The revision's number proves nothing, because the new primary may have used it again.
    private async Task<bool> HasSurvivedAsync(IKeyValueStore store, long revision, string[] ids, CancellationToken stop)
    {
        ChangeQuery query = new(OutboxRows.RangeOf(log.Name)) { FromRevision = revision, MaxBytes = 1 };
        try
        {
            ChangeBatch batch =
                await Import.RetryAsync(() => store.ReadChangesAsync(query, stop).AsTask(), stop).ConfigureAwait(false);
            return batch.Changes.Any(change => change.Revision == revision && !change.IsDelete
                && ReportKeys.EventHeaderOf(change.Item, OutboxEvent.IdHeader) is { } id && ids.Contains(id));
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
        {
            import.RequireConsent(report, $"has events that log '{log.Name}' lacks, and store '{store.Name}' has "
                + $"compacted revision {revision}, which would show whether their writes survived");
            return true;
        }
    }
}
