namespace Replication.Backup;

/// <summary>A backup location: a flat set of files that never change. Data files are at most 8 MiB.</summary>
/// <remarks>Error messages name the location by its <see cref="object.ToString"/>.</remarks>
public interface IBackupStorage
{
    /// <summary>Lists the file names, in any order. A location that does not exist has none.</summary>
    Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default);

    /// <summary>Reads a whole file. Returns null if it does not exist.</summary>
    Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Creates a file atomically and durably, and throws if it exists. The caller reuses the content's memory
    /// once the task has ended.</summary>
    Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken = default);

    /// <summary>Deletes a file durably, if it exists. Pruning and failed backups call this.</summary>
    Task DeleteAsync(string name, CancellationToken cancellationToken = default);
}
