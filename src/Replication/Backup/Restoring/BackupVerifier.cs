using Replication.Backup.Format;

namespace Replication.Backup.Restoring;

/// <summary>Verifies one backup with its chain, or all. A bad backup does not stop the check of the others.</summary>
internal sealed class BackupVerifier(BackupLocation location, int? selected)
{
    private const int MaxReported = 10;

    private readonly SortedDictionary<int, BackupInfo> _verified = [];
    private readonly HashSet<int> _read = [];
    private readonly List<ReplicationException> _failures = [];
    private readonly BackupRanking _ranking = new(location, []);

    public async Task<IReadOnlyList<BackupInfo>> RunAsync()
    {
        int newest = selected ?? await location.FindNewestAsync().ConfigureAwait(false);
        foreach (int number in (selected is null ? location.Complete.OrderDescending().Prepend(newest) : [newest])
            .Where(number => !_read.Contains(number)))
        {
            try
            {
                await VerifyChainAsync(number, newest).ConfigureAwait(false);
            }
            catch (ReplicationException error)
                when (selected is null && error is not BackupException { IsOutage: true })
            {
                _failures.Add(error);
            }
        }

        return _failures.Count == 0 ? [.. _verified.Values] : throw Summarize();
    }

    private ReplicationException Summarize()
    {
        // Many archived backups must not hide a damaged one.
        ReplicationException[] failures = [.. _failures.OrderBy(error => error is BackupException { IsRefusal: true })];
        string message = string.Join(' ', failures.Select(error => error.Message).Distinct().Take(MaxReported))
            + (_verified.Count == 0 ? "" : $" These backups are intact: {string.Join(", ", _verified.Keys)}.");
        return failures[0] is BackupException first
            ? new BackupException(first.Error, message, first.InnerException) { File = first.File }
            : new EncryptionKeyException(message, failures[0]);
    }

    private async Task VerifyChainAsync(int number, int newest)
    {
        foreach (Manifest backup in await location.ReadChainAsync(number).ConfigureAwait(false))
        {
            if (_read.Add(backup.Number))
            {
                _verified[backup.Number] = await VerifyAsync(backup, newest).ConfigureAwait(false);
            }
            else if (!_verified.ContainsKey(backup.Number))
            {
                return;
            }
        }
    }

    private async Task<BackupInfo> VerifyAsync(Manifest backup, int newest)
    {
        if (selected is null)
        {
            await DowngradeCheck.RunAsync(location, backup.Number).ConfigureAwait(false);
        }

        BackupVerification depth = await location.VerifyAsync(backup).ConfigureAwait(false);
        List<string> warnings = await _ranking.WarningsForAsync(backup).ConfigureAwait(false);
        warnings.AddRange(await UnrelatedCopies.ForBackupAsync(location, backup).ToListAsync().ConfigureAwait(false));
        if (backup.Missing is { } missing)
        {
            warnings.Add($"It is partial: it lacks {string.Join(", ", missing)}.");
        }

        if (selected is null && backup.Number == newest && newest < location.LastNumber)
        {
            warnings.Add($"Backup {location.LastNumber} was skipped, because it is still running or was interrupted.");
        }

        if (await _ranking.FindBetterAsync(backup).ConfigureAwait(false) is { } better)
        {
            warnings.Add(better);
        }

        List<Manifest> chain = await location.ReadChainAsync(backup.Number).ConfigureAwait(false);
        return backup.ToInfo(chain) with { Warnings = warnings, Verification = depth };
    }
}
