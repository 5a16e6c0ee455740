using System.Text;
using System.Text.Unicode;
using Replication.Kv;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Transfer;

/// <summary>Hands each record to the import of its partition. All pass their checks before any writes.</summary>
internal abstract class PartitionedImport(ImportOptions options, int count)
    : Import(options, 1), IProgress<ImportResult>
{
    private const int MaxConcurrentPartitions = 8;

    private readonly Lock _gate = new();

    public int Count => count;

    protected override ImportResult Counts => new(
        Parts.Sum(part => part.Result.Records), Parts.Sum(part => part.Result.Imported),
        Parts.Sum(part => part.Result.Skipped));

    protected Import[] Parts { get; init; } = [];

    public override void EndInput() => Array.ForEach(Parts, part => part.EndInput());

    public void Report(ImportResult value)
    {
        lock (_gate)
        {
            Options.Progress?.Report(Result);
        }
    }

    protected override Task CheckAsync(CancellationToken cancellationToken) =>
        EachAsync((part, stop) => new(part.PrepareAsync(stop)), cancellationToken);

    protected override Task WriteAsync(CancellationToken cancellationToken) =>
        EachAsync((part, stop) => new(part.CommitAsync(stop)), cancellationToken);

    private Task EachAsync(Func<Import, CancellationToken, ValueTask> step, CancellationToken stop) =>
        Parallel.ForEachAsync(
            Parts, new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentPartitions, CancellationToken = stop },
            step);
}

/// <summary>Imports keys into a partitioned store.</summary>
internal sealed class PartitionedStoreImport : PartitionedImport
{
    private readonly PartitionedStore _store;
    private readonly byte[] _prefix;

    public PartitionedStoreImport(PartitionedStore store, ImportOptions options)
        : base(options, store.Partitions.Count)
    {
        ImportOptions own = options.ReportingTo(this);
        Parts = [.. store.Partitions.Select(partition => new StoreImport(partition, own, this))];
        (_store, _prefix) = (store, ValueFormats.Encode(options.KeyPrefix ?? ""));
    }

    public override void Add(
        long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
        Dictionary<string, string>? headers = null) =>
        Parts[KeyOwnership.PartitionOf(_prefix.Length == 0 ? key : (byte[])[.. _prefix, .. key], Count)]
            .Add(line, key, value, expiry);

    protected override ReportImport CreateReportImport() => new StoreReportImport(_store.Partitions, Options);
}

/// <summary>Imports records into a partitioned log by their partition keys.</summary>
internal sealed class PartitionedLogImport : PartitionedImport
{
    private readonly PartitionedLog _log;

    public PartitionedLogImport(PartitionedLog log, ImportOptions options)
        : base(options, log.Partitions.Count)
    {
        if (options.SearchFrom is not null)
        {
            throw new ArgumentException($"Each partition of log '{log.Name}' has its own positions. Use "
                + "ImportOptions.SearchAfter instead of ImportOptions.SearchFrom.");
        }

        options.SearchAfter?.RequireOwner(log.Name, Count, isLog: true);
        _log = log;
        Parts = [.. log.Partitions.Select((partition, index) => new LogImport(partition, OptionsOf(index), this))];
    }

    public override bool IsLog => true;

    /// <summary>Gets the hash of the whole input. Different inputs can have the same share for one partition.</summary>
    public InputHash Hash { get; } = new();

    /// <summary>Gets the end that the log had before the checks.</summary>
    public PartitionedPosition? End { get; private set; }

    /// <summary>Gets or sets the partition from which the next record was exported, if any.</summary>
    public int? SourcePartition { get; set; }

    public override void Add(
        long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
        Dictionary<string, string>? headers = null)
    {
        string? partitionKey = Options.KeyField is null ? headers?.GetValueOrDefault(PartitionedLog.KeyHeader)
            : Utf8.IsValid(key) ? Encoding.UTF8.GetString(key)
            : throw ImportFormatException.BadText(line);
        partitionKey = string.IsNullOrEmpty(partitionKey) ? Options.PartitionKey : partitionKey;
        int partition;
        if (partitionKey is not null)
        {
            partition = _log.PartitionOf(partitionKey);
            (headers ??= [])[PartitionedLog.KeyHeader] = partitionKey;
        }
        else
        {
            // Records that were appended directly to one partition stay together, and so keep their order.
            partition = SourcePartition % Count ?? throw new ImportFormatException(
                line, "The record has no partition key. Name the field that holds it with ImportOptions.KeyField, or "
                + "give one for all such records with ImportOptions.PartitionKey.");
        }

        Parts[partition].Add(line, default, value, default, headers);
    }

    protected override ReportImport CreateReportImport() => new LogReportImport(_log.Partitions, Options);

    protected override async Task CheckAsync(CancellationToken cancellationToken)
    {
        End = await RetryAsync(() => _log.SeekAsync(LogStart.End, default, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        if (Options.SearchAfter is { } after)
        {
            await new PartitionReader(_log, default, follows: false).CheckAsync(after, cancellationToken)
                .ConfigureAwait(false);
        }

        Array.ForEach(Parts, part => part.Source = Source);
        await base.CheckAsync(cancellationToken).ConfigureAwait(false);
    }

    private ImportOptions OptionsOf(int partition)
    {
        ImportOptions own = Options.ReportingTo(this);
        (own.KeyField, own.PartitionKey, own.SearchAfter) = (null, null, null);
        own.SearchFrom = Options.SearchAfter?.CursorOf(partition).Position + 1;
        return own;
    }
}
