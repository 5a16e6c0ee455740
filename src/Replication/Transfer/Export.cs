using Replication.Errors;
using Replication.Kv;
using Replication.Log;

namespace Replication.Transfer;

/// <summary>Reads a store or a log into an <see cref="ExportWriter"/>.</summary>
internal static class Export
{
    private static readonly TimeSpan HoldInterval = TimeSpan.FromMinutes(1);

    public static async Task<ExportResult> RunAsync(
        IKeyValueStore store, Stream output, ExportOptions options, CancellationToken stop)
    {
        using ExportWriter writer = new(output, options.Progress);
        using ExpiryLookup lookup = new(store);
        PeriodicTimer timer = new(HoldInterval, options.Time);
        Task? holding = null;
        long revision = 0;
        try
        {
            await foreach (KeyValuePage page in new PagedScan(store, precedesWatch: false)
                .ReadAsync(new RangeQuery(options.Range), options.Consistency, stop).ConfigureAwait(false))
            {
                if (holding is null)
                {
                    revision = page is { Revision: 0, HasMore: true } ? throw NoRevisions(store) : page.Revision;
                    holding = HoldAsync(new HistoryHold(store, revision), timer);
                    writer.Begin(ExportFrame.Store, store.Name, revision);
                    if (page.HasMore && !options.IgnoreExpiry)
                    {
                        await lookup.CopyLeasesAsync(stop).ConfigureAwait(false);
                    }
                }

                Expiry[]? expiries =
                    options.IgnoreExpiry ? null : await lookup.FindAsync(page.Items, stop).ConfigureAwait(false);
                for (int i = 0; i < page.Items.Count; i++)
                {
                    await writer.WriteAsync(page.Items[i], expiries?[i] ?? default, stop).ConfigureAwait(false);
                }
            }
        }
        finally
        {
            timer.Dispose();
            await (holding ?? Task.CompletedTask).ConfigureAwait(false);
        }

        await writer.EndAsync(stop).ConfigureAwait(false);
        return new(writer.Records, revision, 0);
    }

    public static async Task<ExportResult> RunAsync(
        IReplicatedLog log, Stream output, ExportOptions options, CancellationToken stop)
    {
        using ExportWriter writer = new(output, options.Progress);
        writer.Begin(ExportFrame.Log, log.Name, 0);
        long from = options.FromPosition ?? 1;
        long last = 0;
        while (true)
        {
            try
            {
                await foreach (LogRecord record in log.ReadAsync(from, options.Consistency, stop).ConfigureAwait(false))
                {
                    await writer.WriteAsync(record, stop).ConfigureAwait(false);
                    last = record.Position;
                }

                await writer.EndAsync(stop).ConfigureAwait(false);
                return new(writer.Records, 0, last);
            }
            catch (LogTrimmedException trimmed) when (last == 0 && options.FromPosition is null)
            {
                from = trimmed.FirstPosition;
            }
        }
    }

    // A scan renews its own hold only between pages, but the output may block for longer than that hold lasts.
    private static async Task HoldAsync(HistoryHold hold, PeriodicTimer timer)
    {
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false))
        {
            hold.RenewIfDue(isLastPage: false);
        }

        await hold.EndAsync(lingers: false).ConfigureAwait(false);
    }

    private static KeyValueStoreException NoRevisions(IKeyValueStore store) => new(
        StoreError.RevisionsUnavailable,
        $"Store '{store.Name}' has no revisions, so it cannot be exported from one state. Stop its writers and use "
        + "'replication scan --json', whose output can be imported.");
}
