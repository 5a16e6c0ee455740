using System.Diagnostics;

namespace Replication;

/// <summary>Keeps a revision readable for a scan, as a best effort. Not thread-safe.</summary>
/// <remarks>A hold is a write, but a scan must also work without a quorum or the permission to write. So the scan
/// neither waits for the hold nor sees its errors. Only progress renews it, so that of an abandoned scan expires.
/// </remarks>
internal sealed class HistoryHold(IKeyValueHistory store, long revision)
{
    private static readonly TimeSpan Duration = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RenewInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReleaseWait = TimeSpan.FromMilliseconds(100);

    private readonly long _id = Random.Shared.NextInt64(1, long.MaxValue);
    private Task _lastCall = Task.CompletedTask;
    private long? _sentAt;

    public void RenewIfDue()
    {
        if (_sentAt is not { } sentAt || (_lastCall.IsCompleted && Stopwatch.GetElapsedTime(sentAt) >= RenewInterval))
        {
            _sentAt = Stopwatch.GetTimestamp();
            _lastCall = SendAsync(Duration);
        }
    }

    /// <summary>Waits briefly for the release, which then continues until the store's own timeout.</summary>
    public async Task ReleaseAsync() =>
        await SendAsync(TimeSpan.Zero).WaitAsync(ReleaseWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task SendAsync(TimeSpan duration)
    {
        await _lastCall.ConfigureAwait(false);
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
