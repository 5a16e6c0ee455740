using Replication.Patterns.Transfer;

namespace Replication;

/// <summary>Exports stores and logs as JSON Lines, and imports JSON Lines or a JSON array.</summary>
/// <remarks>Streams need not be seekable, and stay open. An import checks all its input before it writes, and keeps
/// what exceeds 4 MiB in a temporary file meanwhile. It is not atomic. An import also takes an exported
/// divergence report. It then skips each revision with a key that the target has changed since, and tells
/// <see cref="ImportOptions.OnSkipped"/>. Without that callback, it throws at its end if an item needs a decision.
/// </remarks>
public static class TransferExtensions
{
    /// <summary>Writes the keys and values of one revision, with their expiry.</summary>
    /// <exception cref="KeyValueStoreException">The revision was compacted meanwhile. After any failure the output
    /// lacks its last line, so an import refuses it.</exception>
    /// <exception cref="ReplicationException">The export would lack keys, fields or expiry, and the options do not
    /// permit that.</exception>
    public static Task<ExportResult> ExportAsync(
        this IKeyValueStore store, Stream output, ExportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(output);
        return Export.RunAsync(store, output, ForStore(options), cancellationToken);
    }

    /// <summary>Writes the keys of all partitions in order, with their expiry. Each partition is read at one revision
    /// of its own.</summary>
    /// <inheritdoc cref="ExportAsync(IKeyValueStore, Stream, ExportOptions, CancellationToken)" path="/exception"/>
    public static Task<ExportResult> ExportAsync(
        this PartitionedStore store, Stream output, ExportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(output);
        return Export.RunAsync(store, output, ForStore(options), cancellationToken);
    }

    /// <summary>Writes the records and their headers, up to the end that the log has now.</summary>
    /// <exception cref="LogTrimmedException">A record was trimmed before the export reached it.</exception>
    public static Task<ExportResult> ExportAsync(
        this IReplicatedLog log, Stream output, ExportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        ArgumentNullException.ThrowIfNull(output);
        return options is null or { Range: { From.IsEmpty: true, To.IsEmpty: true } }
            ? Export.RunAsync(log, output, options ?? new(), cancellationToken)
            : throw new ArgumentException("Range applies only to a store. Use FromPosition.", nameof(options));
    }

    /// <summary>Writes the records of one partition after another, with their partition keys.</summary>
    /// <exception cref="LogTrimmedException">A record was trimmed before the export reached it.</exception>
    public static Task<ExportResult> ExportAsync(
        this PartitionedLog log, Stream output, ExportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        ArgumentNullException.ThrowIfNull(output);
        return options is null or { FromPosition: null, Range: { From.IsEmpty: true, To.IsEmpty: true } }
            ? Export.RunAsync(log, output, options ?? new(), cancellationToken)
            : throw new ArgumentException(
                $"Log '{log.Name}' is partitioned, and is exported whole. To start at a position, export one "
                + "partition.", nameof(options));
    }

    /// <summary>Sets the keys of the input, and leaves all others unchanged.</summary>
    /// <exception cref="ImportFormatException">The input is invalid or ambiguous. Nothing was written.</exception>
    /// <exception cref="ReplicationException">Part of the input may be written. Repeat the import.</exception>
    public static Task<ImportResult> ImportAsync(
        this IKeyValueStore store, Stream input, ImportOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunAsync(new StoreImport(store, options ?? new()), input, cancellationToken);

    /// <summary>Appends the records of the input in order, except those that an earlier import of the same input
    /// has appended. It searches the log from <see cref="ImportOptions.SearchFrom"/>.</summary>
    /// <inheritdoc cref="ImportAsync(IKeyValueStore, Stream, ImportOptions, CancellationToken)" path="/exception"/>
    public static Task<ImportResult> ImportAsync(
        this IReplicatedLog log, Stream input, ImportOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunAsync(new LogImport(log, options ?? new()), input, cancellationToken);

    /// <summary>Sets the keys of the input in their partitions. The source may have any number of them.</summary>
    /// <inheritdoc cref="ImportAsync(IKeyValueStore, Stream, ImportOptions, CancellationToken)" path="/exception"/>
    public static Task<ImportResult> ImportAsync(
        this PartitionedStore store, Stream input, ImportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return RunAsync(new PartitionedStoreImport(store, options ?? new()), input, cancellationToken);
    }

    /// <summary>Appends the records of the input by their partition keys, except those that an earlier import of the
    /// same input has appended. Records of one key keep their order.</summary>
    /// <inheritdoc cref="ImportAsync(IKeyValueStore, Stream, ImportOptions, CancellationToken)" path="/exception"/>
    public static Task<ImportResult> ImportAsync(
        this PartitionedLog log, Stream input, ImportOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(log);
        return RunAsync(new PartitionedLogImport(log, options ?? new()), input, cancellationToken);
    }

    private static ExportOptions ForStore(ExportOptions? options) => options?.FromPosition is null
        ? options ?? new()
        : throw new ArgumentException("FromPosition applies only to a log. Use Range.", nameof(options));

    private static async Task<ImportResult> RunAsync(Import import, Stream input, CancellationToken stop)
    {
        using (import)
        {
            ArgumentNullException.ThrowIfNull(input);
            using Stream text = await ImportText.OpenAsync(input, null, stop).ConfigureAwait(false);
            await JsonInput.ReadAsync(text, import, cancellationToken: stop).ConfigureAwait(false);
            return await import.CompleteAsync(stop).ConfigureAwait(false);
        }
    }
}
