using System.Diagnostics;
using Replication.Kv.History;

namespace Replication;

/// <summary>Keeps a revision readable for a scan, as a best effort. Not thread-safe.</summary>
/// <remarks>A hold is a write, but a scan must also work without a quorum or the permission to write. So the scan
/// neither waits for the hold nor sees its errors. Only progress renews it, so that of an abandoned scan expires.
/// </remarks>
internal sealed class HistoryHold(IKeyValueStore store, long revision)
{
    private static readonly TimeSpan Duration = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RenewInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReleaseWait = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SlowPage = TimeSpan.FromMilliseconds(250);

    private readonly long _id = ScanHolds.IdOf(Random.Shared.NextInt64());
    private readonly TaskCompletionSource _ended = new();
    private Task _lastCall = Task.CompletedTask;
    private long? _sentAt;
    private bool _wasSent;

    public void RenewIfDue(bool isLastPage)
    {
        if (_sentAt is not { } sentAt || (_lastCall.IsCompleted && Stopwatch.GetElapsedTime(sentAt) >= RenewInterval))
        {
            _lastCall = isLastPage && _sentAt is null ? HoldIfSlowAsync() : SendAsync(Duration);
            _sentAt = Stopwatch.GetTimestamp();
        }
    }

    /// <summary>Releases the hold, or leaves it for a watch to catch up. Waits briefly for the call, which then
    /// continues until the store's own timeout.</summary>
    public async Task EndAsync(bool lingers)
    {
        _ended.SetResult();
        await SendLastAsync().WaitAsync(ReleaseWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        async Task SendLastAsync()
        {
            await _lastCall.ConfigureAwait(false);
            if (_wasSent)
            {
                await SendAsync(lingers ? ScanHolds.Linger : TimeSpan.Zero).ConfigureAwait(false);
            }
        }
    }

    // A list of one page costs no write, unless its caller takes long over it.
    private async Task HoldIfSlowAsync()
    {
        await _ended.Task.WaitAsync(SlowPage).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_ended.Task.IsCompleted)
        {
            await SendAsync(Duration).ConfigureAwait(false);
        }
    }

    private async Task SendAsync(TimeSpan duration)
    {
        _wasSent = true;
        try
        {
            await store.HoldHistoryAsync(_id, revision, duration).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // If the revision is compacted as a result, the next page reports that.
        }
    }
}
