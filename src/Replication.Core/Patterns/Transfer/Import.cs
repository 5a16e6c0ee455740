using System.Buffers;
using Replication.Kv.Machine;

namespace Replication.Patterns.Transfer;

/// <summary>One import. A reader adds all records, which are checked and staged in batches. Only then are they
/// written.</summary>
/// <remarks>Staging means that the input is parsed once, may be a pipe, and cannot change after its check.</remarks>
internal abstract class Import(ImportOptions options, int maxBatchRecords, PartitionedImport? whole = null)
    : IDisposable
{
    private const int MaxBatchBytes = 512 << 10;
    private const int MaxOpenBytes = 32 << 20;
    private static readonly TimeSpan RetryTime = TimeSpan.FromSeconds(30);

    // The imports of partitions share the spool of the whole, and a limit for their open batches.
    private readonly Spool _spool = whole?._spool ?? new();
    private readonly int _batchBytes = Math.Min(MaxBatchBytes, MaxOpenBytes / (whole?.Count ?? 1));
    private readonly List<Spool.Block> _batches = [];
    private readonly ArrayBufferWriter<byte> _open = new();
    private int _openRecords;
    private int _joinedRecords;

    public ImportOptions Options => options;

    public virtual bool IsLog => false;

    public ImportResult Result => DivergenceReports?.Result ?? Counts;

    /// <summary>Gets what takes this import's place if the input has divergence reports; otherwise null.</summary>
    public ReportImport? DivergenceReports { get; private set; }

    /// <summary>Gets whether the checks have passed, so that records may have been written.</summary>
    public bool IsWriting { get => DivergenceReports?.IsWriting ?? field; private set; }

    /// <summary>Gets or sets the name of the exported store or log; null if the input is not an export.</summary>
    public string? Source { get; set; }

    /// <summary>Gets or sets what receives, in the tool's words, what the user may not expect.</summary>
    public Action<string> Warn { get; set; } = _ => { };

    protected virtual ImportResult Counts => new(Records, Imported, Skipped);

    protected long Records { get; set; }

    protected long Imported { get; set; }

    protected long Skipped { get; set; }

    protected int BatchCount => _batches.Count;

    /// <summary>Gets the record with the largest value; the default if there is none.</summary>
    protected StagedRecord Largest { get; private set; }

    /// <exception cref="ImportFormatException">The record is invalid.</exception>
    public abstract void Add(
        long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
        Dictionary<string, string>? headers = null);

    /// <summary>Declares that the input has divergence reports.</summary>
    public void ExpectReports() => DivergenceReports = CreateReportImport();

    /// <summary>Puts the next records, which have a total size, into one batch.</summary>
    public void KeepTogether(int records, long bytes)
    {
        if (_openRecords > 0 && (_openRecords + records > maxBatchRecords || _open.WrittenCount + bytes > _batchBytes))
        {
            CloseBatch();
        }

        _joinedRecords = records;
    }

    public async Task<ImportResult> CompleteAsync(CancellationToken cancellationToken)
    {
        if (DivergenceReports is not null)
        {
            return await DivergenceReports.CompleteAsync(cancellationToken).ConfigureAwait(false);
        }

        EndInput();
        await PrepareAsync(cancellationToken).ConfigureAwait(false);
        await CommitAsync(cancellationToken).ConfigureAwait(false);
        return Result;
    }

    public virtual void EndInput()
    {
        if (_openRecords > 0)
        {
            CloseBatch();
        }
    }

    /// <summary>Checks the input, once it has ended.</summary>
    public Task PrepareAsync(CancellationToken cancellationToken) =>
        Result.Records > 0 ? CheckAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>Writes what <see cref="PrepareAsync"/> has checked.</summary>
    public Task CommitAsync(CancellationToken cancellationToken)
    {
        IsWriting = Result.Records > 0 && !options.DryRun;
        return IsWriting ? WriteAsync(cancellationToken) : Task.CompletedTask;
    }

    public void Dispose()
    {
        _spool.Dispose();
        DivergenceReports?.Dispose();
    }

    /// <summary>Repeats an idempotent call for long enough to outlast an election.</summary>
    public static async Task<T> RetryAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        using CancellationTokenSource giveUp = new(RetryTime);
        return await Backoff.RetryAsync(AttemptAsync, giveUp.Token, cancellationToken).ConfigureAwait(false);

        async Task<T> AttemptAsync()
        {
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (NotPrimaryException error) when (error.IsFromStandby)
            {
                // Waiting does not help on a standby.
                await giveUp.CancelAsync().ConfigureAwait(false);
                throw;
            }
        }
    }

    public static ReplicationException HistoryChanged(string group) => new(
        $"'{group}' was promoted, restored or recovered during the import, and may have lost part of it. Repeat the "
        + "import.");

    protected static ImportFormatException TooLarge(long line, ArgumentException refusal) =>
        new(line, $"The cluster does not accept this record. {refusal.Message}", refusal);

    protected virtual ReportImport? CreateReportImport() => null;

    /// <summary>Makes the checks that need all records or the cluster.</summary>
    protected abstract Task CheckAsync(CancellationToken cancellationToken);

    protected abstract Task WriteAsync(CancellationToken cancellationToken);

    protected void Stage(long line, Expiry expiry, ReadOnlySpan<byte> label, ReadOnlySpan<byte> value)
    {
        if (value.Length > KeyValueFormat.ValueBytesMax)
        {
            throw ImportFormatException.ValueTooLarge(line, value.Length);
        }

        if (value.Length > Largest.Value.Length || Largest.Line == 0)
        {
            Largest = new(line, expiry, label.ToArray(), value.ToArray());
        }

        if (_joinedRecords > 0)
        {
            _joinedRecords--;
        }
        else if (_openRecords == maxBatchRecords
            || (_openRecords > 0 && _open.WrittenCount + label.Length + value.Length > _batchBytes))
        {
            CloseBatch();
        }

        StagedRecord.Write(_open, line, expiry, label, value);
        _openRecords++;
    }

    /// <summary>Reads batches in order. Each is valid until the next is read.</summary>
    protected IEnumerable<List<StagedRecord>> ReadBatches(int first, int step, CancellationToken cancellationToken)
    {
        byte[] buffer = [];
        List<StagedRecord> records = [];
        for (int index = first; index < _batches.Count; index += step)
        {
            cancellationToken.ThrowIfCancellationRequested();
            StagedRecord.Read(_spool.Read(_batches[index], ref buffer), records);
            yield return records;
        }
    }

    private void CloseBatch()
    {
        _batches.Add(_spool.Write(_open.WrittenSpan));
        _open.ResetWrittenCount();
        _openRecords = 0;
        options.Progress?.Report(Result);
    }
}
