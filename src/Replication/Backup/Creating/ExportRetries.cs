using Replication.Backup.Format;
using Replication.Errors;

namespace Replication.Backup.Creating;

/// <summary>Exports a placed group, whose replica may move or lose its leader meanwhile.</summary>
internal static class ExportRetries
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    /// <param name="source">The cluster.</param>
    /// <param name="request">The group.</param>
    /// <param name="write">Stores a chunk. Its failures are not retried.</param>
    /// <param name="restart">Discards what was stored, because another replica exports another state.</param>
    /// <param name="time">The clock.</param>
    /// <param name="token">Cancels the export.</param>
    public static async Task<GroupState> ExportWithRetriesAsync(
        this IBackupSource source, ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, Func<Task> restart,
        TimeProvider time, CancellationToken token)
    {
        bool isWriting = false;
        for (long? firstFailure = null; ;)
        {
            try
            {
                return await source.ExportAsync(request, WriteAsync, token).ConfigureAwait(false);
            }
            catch (Exception error) when (!isWriting && MayPass(error))
            {
                firstFailure ??= time.GetTimestamp();
                if (time.GetElapsedTime(firstFailure.Value) >= source.RetryTime)
                {
                    throw new BackupException(
                        BackupError.Unavailable,
                        $"No replica of '{request.Group}' can be backed up. Retry when it has a majority, or name the "
                        + $"other stores and logs. {error.Message}",
                        error);
                }
            }

            await restart().ConfigureAwait(false);
            await Task.Delay(Pause, time, token).ConfigureAwait(false);
        }

        async Task WriteAsync(ReadOnlyMemory<byte> chunk)
        {
            isWriting = true;
            await write(chunk).ConfigureAwait(false);
            isWriting = false;
        }
    }

    private static bool MayPass(Exception error) => error is QuorumUnavailableException or GroupRemovedException
        or ObjectDisposedException or StorageFailedException
        or BackupException { Error: BackupError.Unavailable or BackupError.Invalid };
}
