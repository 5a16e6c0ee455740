using System.Runtime.CompilerServices;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Transfer;

/// <summary>Reads a store or a log into an <see cref="ExportWriter"/>.</summary>
internal static class Export
{
    private static readonly TimeSpan HoldInterval = TimeSpan.FromMinutes(1);

    public static async Task<ExportResult> RunAsync(
        IKeyValueStore store, Stream output, ExportOptions options, CancellationToken stop)
    {
        using ExportWriter writer = new(output, options.Progress);
        long? revision = null;
        var pages = new PagedScan(store, precedesWatch: false).ReadAsync(new(options.Range), options.Consistency, stop);
        await foreach ((KeyValuePage page, Expiry[]? expiries) in
            ReadAsync(store, pages, options, stop).ConfigureAwait(false))
        {
            if (revision is null)
            {
                revision = page.Revision;
                writer.Begin(ExportFrame.Store, store.Name, page.Revision);
            }

            writer.IsFiltered |= page.IsFiltered;
            for (int i = 0; i < page.Items.Count; i++)
            {
                await writer.WriteAsync(page.Items[i], expiries?[i] ?? default, stop).ConfigureAwait(false);
            }
        }

        await writer.EndAsync(stop).ConfigureAwait(false);
        return new(writer.Records, revision ?? 0, 0) { IsFiltered = writer.IsFiltered };
    }

    public static async Task<ExportResult> RunAsync(
        PartitionedStore store, Stream output, ExportOptions options, CancellationToken stop)
    {
        int[] partitions = store.PartitionsOf(options.Range, options.Consistency);
        PartitionScan scan = new(store, partitions, new(options.Range), precedesWatch: false) { Time = options.Time };
        ConditionalWeakTable<KeyValuePage, Expiry[]> expiries = [];
        using ExportWriter writer = new(output, options.Progress);
        writer.Begin(ExportFrame.Store, store.Name, 0);
        await foreach (PartitionScan.Cursor at in scan.MergeAsync(PagesOf, stop).ConfigureAwait(false))
        {
            Expiry expiry = expiries.TryGetValue(at.Page!, out Expiry[]? found) ? found[at.Offset] : default;
            await writer.WriteAsync(at.Current, expiry, stop).ConfigureAwait(false);
        }

        await writer.EndAsync(stop).ConfigureAwait(false);
        return new(writer.Records, 0, 0) { IsFiltered = writer.IsFiltered };

        IAsyncEnumerable<KeyValuePage> PagesOf(int index) =>
            ReadAsync(store.Partitions[index], scan.ReadPagesAsync(index, options.Consistency), options, stop)
                .Select(read =>
                {
                    if (read.Expiries is not null)
                    {
                        expiries.Add(read.Page, read.Expiries);
                    }

                    if (read.Page.IsFiltered)
                    {
                        writer.IsFiltered = true;
                    }

                    return read.Page;
                });
    }

    public static async Task<ExportResult> RunAsync(
        IReplicatedLog log, Stream output, ExportOptions options, CancellationToken stop)
    {
        using ExportWriter writer = new(output, options.Progress);
        writer.Begin(ExportFrame.Log, log.Name, 0);
        long last = await CopyAsync(log, null, writer, options, stop).ConfigureAwait(false);
        await writer.EndAsync(stop).ConfigureAwait(false);
        return new(writer.Records, 0, last);
    }

    // One partition follows another, so the same records always give the same file, whose import can resume.
    public static async Task<ExportResult> RunAsync(
        PartitionedLog log, Stream output, ExportOptions options, CancellationToken stop)
    {
        using ExportWriter writer = new(output, options.Progress);
        writer.Begin(ExportFrame.Log, log.Name, 0);
        foreach ((int index, IReplicatedLog partition) in log.Partitions.Index())
        {
            await CopyAsync(partition, index, writer, options, stop).ConfigureAwait(false);
        }

        await writer.EndAsync(stop).ConfigureAwait(false);
        return new(writer.Records, 0, 0);
    }

    private static async IAsyncEnumerable<(KeyValuePage Page, Expiry[]? Expiries)> ReadAsync(
        IKeyValueStore store, IAsyncEnumerable<KeyValuePage> pages, ExportOptions options,
        [EnumeratorCancellation] CancellationToken stop)
    {
        using ExpiryLookup lookup = new(store);
        PeriodicTimer timer = new(HoldInterval, options.Time);
        Task? holding = null;
        try
        {
            await foreach (KeyValuePage page in pages.WithCancellation(stop).ConfigureAwait(false))
            {
                RefuseLoss(store, page, options);
                if (!page.IsFromGateway && holding is null)
                {
                    long revision = page is { Revision: 0, HasMore: true } ? throw NoRevisions(store) : page.Revision;
                    holding = HoldAsync(new HistoryHold(store, revision), timer);
                    if (page.HasMore && !options.IgnoreExpiry)
                    {
                        await lookup.CopyLeasesAsync(stop).ConfigureAwait(false);
                    }
                }

                Expiry[]? expiries =
                    options.IgnoreExpiry ? null : await lookup.FindAsync(page, stop).ConfigureAwait(false);
                yield return (page, expiries);
            }
        }
        finally
        {
            timer.Dispose();
            await (holding ?? Task.CompletedTask).ConfigureAwait(false);
        }
    }

    // Returns the position of the last record.
    private static async Task<long> CopyAsync(
        IReplicatedLog log, int? partition, ExportWriter writer, ExportOptions options, CancellationToken stop)
    {
        long from = options.FromPosition ?? 1;
        long last = 0;
        while (true)
        {
            try
            {
                await foreach (LogRecord record in log.ReadAsync(from, options.Consistency, stop).ConfigureAwait(false))
                {
                    await writer.WriteAsync(record, partition, stop).ConfigureAwait(false);
                    last = record.Position;
                }

                return last;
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

    private static void RefuseLoss(IKeyValueStore store, KeyValuePage page, ExportOptions options)
    {
        if (page.IsFiltered && !options.AllowFiltered)
        {
            throw new ReplicationException(
                $"The export of store '{store.Name}' would lack keys or fields: "
                + $"{page.Omission ?? "an access policy hides or masks part of the range"}. Export a range that this "
                + "caller may read in full, or accept the loss with ExportOptions.AllowFiltered.");
        }

        if (page is { IsFromGateway: true, Items.Count: > 0 } && !options.IgnoreExpiry)
        {
            throw new ReplicationException(
                $"Store '{store.Name}' is served by a gateway, which cannot tell when keys expire. Export from the "
                + "cluster that owns them, or make all keys permanent with ExportOptions.IgnoreExpiry.");
        }
    }

    private static KeyValueStoreException NoRevisions(IKeyValueStore store) => new(
        StoreError.RevisionsUnavailable,
        $"Store '{store.Name}' has no revisions, so it cannot be exported from one state. Stop its writers and use "
        + "'replication scan --json', whose output can be imported.");
}
