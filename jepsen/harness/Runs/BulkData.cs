using Harness.Drivers;
using Harness.Snapshots;
using Harness.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Runs;

/// <summary>Rows beside those of the workload, many more than the cache holds. They are read and rewritten throughout
/// the run, so that blocks are evicted, tables are compacted, and a node that was away needs a snapshot.</summary>
internal sealed class BulkData : IDisposable
{
    public const int CacheMebibytes = 16;

    // Small enough to stay in tables instead of value files.
    private const int ValueBytes = 1 << 10;
    private const int PageRows = 128;

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly IClusterDriver _driver;
    private readonly ReplicationClient _client;
    private readonly RemoteKeyValueStore _store;
    private readonly int _pages;
    private string? _wrong;
    private int _rewritten;

    public BulkData(IClusterDriver driver, int mebibytes)
    {
        (_driver, _pages) = (driver, mebibytes * ((1 << 20) / ValueBytes / PageRows));
        _client = new ClientTargets(driver.Nodes, driver).Connect(CallTimeout, CallTimeout / 2);
        _store = _client.KeyValueStore(driver.Program.Group);
    }

    public static IReadOnlyList<string> NodeOptions { get; } =
        ["--value-cache-bytes-max", $"{CacheMebibytes}MiB", "--log-bytes-max", "4MiB", "--max-history-bytes", "4MiB"];

    /// <exception cref="TimeoutException">The cluster did not accept the data.</exception>
    public async Task FillAsync(CancellationToken interrupted)
    {
        if (!await ForEachPageAsync(WriteAsync, interrupted))
        {
            throw new TimeoutException($"No write of bulk data was committed for {Patience.TotalSeconds} s.");
        }
    }

    /// <summary>Reads and rewrites random pages until the load ends.</summary>
    public async Task ChurnAsync(Task load, int seed)
    {
        Random random = new(seed);
        while (!load.IsCompleted)
        {
            _rewritten += await TryAsync(WriteAsync(random.Next(_pages))) ? 1 : 0;
            await TryAsync(ReadAsync(random.Next(_pages)));
            await Task.Delay(Pause);
        }
    }

    public async Task<Verdict> CheckAsync(CancellationToken interrupted)
    {
        bool hasReadAll = await ForEachPageAsync(ReadAsync, interrupted);
        return _wrong is not null ? Verdict.Invalid(_wrong)
            : !hasReadAll ? Verdict.Invalid($"Bulk data could not be read for {Patience.TotalSeconds} s after healing.")
            : _rewritten == 0 ? Verdict.Unknown("No bulk data was rewritten during the run.")
            : Verdict.Valid($"All {_pages * PageRows} bulk rows are intact after {_rewritten * PageRows} rewrites and "
                + $"{new SnapshotTraces(_driver).CountInstalled()} installed snapshots.");
    }

    public void Dispose() => _client.Dispose();

    private static byte[] KeyOf(int row) => Keys.Bytes($"padding/{row:D8}");

    private static byte[] ValueOf(int row)
    {
        byte[] value = new byte[ValueBytes];
        new Random(row).NextBytes(value);
        return value;
    }

    private static async Task<bool> TryAsync(Task<bool> call)
    {
        try
        {
            return await call;
        }
        catch (Exception e) when (WorkloadClient.IsOfStore(e))
        {
            return false;
        }
    }

    private async Task<bool> ForEachPageAsync(Func<int, Task<bool>> call, CancellationToken interrupted)
    {
        for (int page = 0; page < _pages; page++)
        {
            interrupted.ThrowIfCancellationRequested();
            using CancellationTokenSource limit = new(Patience);
            while (!await TryAsync(call(page)))
            {
                await Task.Delay(Pause, interrupted);
                if (limit.IsCancellationRequested)
                {
                    return false;
                }
            }
        }

        return true;
    }

    private async Task<bool> WriteAsync(int page)
    {
        KeyValueBatch rows = Enumerable.Range(page * PageRows, PageRows)
            .Aggregate(new KeyValueBatch(), (batch, row) => batch.Put(KeyOf(row), ValueOf(row)));
        return (await _store.TryWriteAsync(rows)).Outcome == WriteOutcome.Committed;
    }

    private async Task<bool> ReadAsync(int page)
    {
        int first = page * PageRows;
        IReadOnlyList<KeyValueItem> items =
            await _store.ScanAsync(KeyOf(first), KeyOf(first + PageRows), PageRows + 1, ReadConsistency.Linearizable);
        if (items.Count != PageRows
            || items.Where((item, i) => !item.Value.Span.SequenceEqual(ValueOf(first + i))).Any())
        {
            _wrong ??= $"The {items.Count} bulk rows read from row {first} differ from those written.";
        }

        return true;
    }
}
