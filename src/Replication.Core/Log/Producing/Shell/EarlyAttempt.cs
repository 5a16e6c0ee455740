namespace Replication.Log.Producing.Shell;

/// <summary>The first attempt at a batch, made before the previous batch has its result.</summary>
internal sealed class EarlyAttempt : IAsyncDisposable
{
    private readonly CancellationTokenSource _end = new();

    public EarlyAttempt(
        IReplicatedLog log, IReadOnlyList<LogMessage> records, LogAppendCondition condition, RequestId request)
    {
        Result = SendAsync();

        async Task<LogAppendResult> SendAsync()
        {
            try
            {
                return await log.TryAppendBatchAsync(records, condition, request, _end.Token).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // The next attempt reports an error that lasts.
                return new() { Outcome = IsRejection(error) ? WriteOutcome.Rejected : WriteOutcome.Indeterminate };
            }
        }
    }

    /// <summary>Gets the result. The task never throws.</summary>
    public Task<LogAppendResult> Result { get; }

    /// <summary>Tells whether an append that threw an error has certainly stored nothing.</summary>
    public static bool IsRejection(Exception error) =>
        error is (ReplicationException or ArgumentException or OperationCanceledException)
            and not WriteFailedException { Outcome: WriteOutcome.Indeterminate };

    public void Cancel() => _end.Cancel();

    /// <summary>Cancels the call, and waits until it no longer uses the records.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Result.IsCompleted)
        {
            Cancel();
            await Result.ConfigureAwait(false);
        }

        _end.Dispose();
    }
}
