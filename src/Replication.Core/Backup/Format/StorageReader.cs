namespace Replication.Backup.Format;

/// <summary>Reads files for one operation, and tells a file that the storage refuses from an outage.</summary>
internal sealed class StorageReader(IBackupStorage storage, CancellationToken token)
{
    private readonly Dictionary<string, BackupException> _refusedFiles = [];
    private readonly Dictionary<int, BackupException> _refusedBackups = [];
    private (string Name, int Bytes)? _smallest;

    /// <summary>Gets the first refusal of each backup that has one, by number.</summary>
    public IReadOnlyDictionary<int, BackupException> Refusals => _refusedBackups;

    /// <summary>Reads a file of a backup; null if it does not exist.</summary>
    /// <exception cref="BackupException">See <see cref="BackupException.IsRefusal"/>.</exception>
    public async Task<byte[]?> ReadAsync(string name, int backup)
    {
        if (_refusedFiles.TryGetValue(name, out BackupException? known))
        {
            throw known;
        }

        try
        {
            byte[]? content = await storage.ReadAsync(name, token).ConfigureAwait(false);
            if (content is not null && content.Length < (_smallest?.Bytes ?? int.MaxValue))
            {
                _smallest = (name, content.Length);
            }

            return content;
        }
        catch (BackupException error) when (error.Error == BackupError.Unavailable)
        {
            if (!error.IsRefusal && !await RespondsAsync().ConfigureAwait(false))
            {
                throw;
            }

            string message = $"{error.Message} Make the file readable, select another backup by its number, or take a "
                + "full backup.";
            BackupException refusal = new(error.Error, message, error.InnerException) { IsRefusal = true };
            _refusedFiles[name] = refusal;
            _refusedBackups.TryAdd(backup, refusal);
            throw refusal;
        }
    }

    // Storages share no error for a locked, forbidden or archived file, so another request decides.
    private async Task<bool> RespondsAsync()
    {
        try
        {
            Task request = _smallest is { Name: var name } ? storage.ReadAsync(name, token) : storage.ListAsync(token);
            await request.ConfigureAwait(false);
            return true;
        }
        catch (BackupException)
        {
            return false;
        }
    }
}
