using Microsoft.Extensions.Logging;

namespace Replication.Cli.Runtime;

/// <summary>Raises the tool's own heap limit while the memtables exceed their budget. Thread-safe.</summary>
/// <remarks>A checkpoint holds only whole entries, so one entry may need any amount of memory. Running out would stop
/// every replica, and again at each replay.</remarks>
internal sealed partial class HeapHeadroom : IAsyncDisposable
{
    private const long StepBytes = 32 << 20;

    private static readonly TimeSpan LoweringDelay = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly long _normalBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
    private readonly long _ceilingBytes;
    private readonly ILogger _logger;
    private readonly Timer _lowering;
    private long _limitBytes;
    private long _excessBytes;

    /// <summary>Starts at the current heap limit.</summary>
    /// <param name="budgetBytes">The size of the memtables for which that limit has room.</param>
    /// <param name="ceilingBytes">The heap limit before the tool lowered it.</param>
    /// <param name="logger">Is told when the limit is raised and restored.</param>
    public HeapHeadroom(long budgetBytes, long ceilingBytes, ILogger logger)
    {
        (_limitBytes, _excessBytes, _ceilingBytes, _logger) = (_normalBytes, -budgetBytes, ceilingBytes, logger);
        _lowering = new Timer(_ => Lower());
    }

    public void MemtablesResized(long addedBytes)
    {
        lock (_lock)
        {
            _excessBytes += addedBytes;
            if (_excessBytes <= 0 || _ceilingBytes <= _normalBytes)
            {
                return;
            }

            // Twice the excess, because a memtable's hash table doubles before that is reported.
            long wanted = Math.Min(_ceilingBytes, _normalBytes + (2 * StepBytes * ((_excessBytes / StepBytes) + 1)));
            if (wanted > _limitBytes && TrySet(wanted))
            {
                LogRaised(_logger, wanted >> 20);
            }

            _lowering.Change(LoweringDelay, LoweringDelay);
        }
    }

    public ValueTask DisposeAsync() => _lowering.DisposeAsync();

    [LoggerMessage(3621, LogLevel.Warning, "Rows that wait for a checkpoint exceed their share of "
        + "--memory-limit-bytes. The heap limit is raised to {LimitMiB} MiB until they are written.")]
    private static partial void LogRaised(ILogger logger, long limitMiB);

    [LoggerMessage(3622, LogLevel.Information, "The heap limit is back at {LimitMiB} MiB.")]
    private static partial void LogLowered(ILogger logger, long limitMiB);

    private void Lower()
    {
        lock (_lock)
        {
            if (_excessBytes > 0 || _limitBytes == _normalBytes)
            {
                return;
            }

            // The written memtables may be garbage, or a scan or a backup may still hold them.
            if (GC.GetTotalMemory(forceFullCollection: false) > _normalBytes / 4 * 3)
            {
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
                return;
            }

            if (!TrySet(_normalBytes))
            {
                // Only this kind of collection returns the free memory at once.
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
                if (!TrySet(_normalBytes))
                {
                    return;
                }
            }

            _lowering.Change(Timeout.Infinite, Timeout.Infinite);
            LogLowered(_logger, _normalBytes >> 20);
        }
    }

    private bool TrySet(long bytes)
    {
        try
        {
            HeapLimit.Set(bytes);
            _limitBytes = bytes;
            return true;
        }
        catch (InvalidOperationException)
        {
            return false;
        }
    }
}
