using Replication.Backup.Format;

namespace Replication.Backup.Creating;

/// <summary>Exports a catalog group whose replica may move, or may not be open yet.</summary>
internal static class ExportRetries
{
    private const int MaxRestarts = 5;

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
        (bool isWriting, bool hasData, int restarts) = (false, false, 0);
        for (long? firstFailure = null; ;)
        {
            try
            {
                return await source.ExportAsync(request, WriteAsync, token).ConfigureAwait(false);
            }
            catch (Exception error) when (!isWriting && MayPass(error))
            {
                // Time spent copying is no time spent waiting for a replica.
                if (firstFailure is null || (hasData && ++restarts <= MaxRestarts))
                {
                    firstFailure = time.GetTimestamp();
                }

                hasData = false;
                if (time.GetElapsedTime(firstFailure.Value) >= source.RetryTime)
                {
                    throw new BackupException(
                        BackupError.Unavailable,
                        $"'{request.Group}' is in the catalog, but no replica of it could be backed up. Check its "
                        + $"nodes and retry. {error.Message}",
                        error);
                }
            }

            await restart().ConfigureAwait(false);
            await Task.Delay(Pause, time, token).ConfigureAwait(false);
        }

        async Task WriteAsync(ReadOnlyMemory<byte> chunk)
        {
            isWriting = hasData = true;
            await write(chunk).ConfigureAwait(false);
            isWriting = false;
        }
    }

    private static bool MayPass(Exception error) => error is QuorumUnavailableException or GroupRemovedException
        or ObjectDisposedException or StorageFailedException
        or BackupException { Error: BackupError.Unavailable or BackupError.Invalid };
}
