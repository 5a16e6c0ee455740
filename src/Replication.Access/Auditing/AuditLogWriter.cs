using System.Text;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace Replication.Access.Auditing;

/// <summary>Appends queued events to a replicated log in order, and trims it.</summary>
internal sealed class AuditLogWriter(ILogger logger, TimeProvider time, Action<long> reportDropped) : IAsyncDisposable
{
    public const int Capacity = 4096;

    private const int WarningAttempt = 5;
    private static readonly RetrySchedule Retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5));
    private static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(1);

    private readonly Channel<AuditEvent> _queue = Channel.CreateBounded<AuditEvent>(Capacity);
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private long _dropped;
    private long _firstKept = 1;

    public void Enqueue(AuditEvent entry)
    {
        // Half of the queue is reserved for administrative actions and policy changes.
        bool isFrequent = entry.Kind is AuditKind.Denied or AuditKind.Unauthenticated or AuditKind.Allowed;
        if ((isFrequent && _queue.Reader.Count >= Capacity / 2) || !_queue.Writer.TryWrite(entry))
        {
            Interlocked.Add(ref _dropped, entry.Count);
        }
    }

    public void Start(string name, Func<IReplicatedLog> open, int maxRecords) =>
        _running = Task.Run(() => RunAsync(name, open, maxRecords));

    public async ValueTask DisposeAsync()
    {
        _queue.Writer.TryComplete();
        _stop.CancelAfter(DrainTime);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private async Task RunAsync(string name, Func<IReplicatedLog> open, int maxRecords)
    {
        long written = 0;
        await foreach (AuditEvent entry in _queue.Reader.ReadAllAsync(_stop.Token).ConfigureAwait(false))
        {
            _stop.Token.ThrowIfCancellationRequested();
            byte[] record = Encoding.UTF8.GetBytes(entry.ToJson());
            long position = await CommitAsync(name, () => open().TryAppendAsync(record, default, _stop.Token))
                .ConfigureAwait(false);
            long before = position + 1 - maxRecords;
            if (before - _firstKept > maxRecords / 10)
            {
                // A refused trim must not stop the appends. The next one makes up for it.
                await CommitAsync(name, () => open().TryTrimAsync(before, default, _stop.Token), WarningAttempt)
                    .ConfigureAwait(false);
                _firstKept = before;
            }

            if ((++written % Capacity == 0 || _queue.Reader.Count == 0)
                && Interlocked.Exchange(ref _dropped, 0) is > 0 and long dropped)
            {
                reportDropped(dropped);
            }
        }
    }

    private async Task<long> CommitAsync(
        string name, Func<ValueTask<LogAppendResult>> write, long maxAttempts = long.MaxValue)
    {
        for (long attempt = 1; attempt <= maxAttempts; attempt++)
        {
            string reason;
            try
            {
                LogAppendResult result = await write().ConfigureAwait(false);
                if (result.Outcome == WriteOutcome.Committed)
                {
                    return result.Position;
                }

                reason = $"The write ended as {result.Outcome} ({result.Reason}).";
            }
            catch (Exception e) when (!_stop.IsCancellationRequested)
            {
                reason = e.Message;
            }

            // Warn once per outage, but not for an ordinary start or election.
            if (attempt == WarningAttempt)
            {
                AuditMessages.Unavailable(logger, name, reason);
            }

            // A denied attempt is itself audited, so a long failure slows down.
            await Task.Delay(Retries.DelayOf(attempt - WarningAttempt - 1), time, _stop.Token).ConfigureAwait(false);
        }

        return 0;
    }
}
