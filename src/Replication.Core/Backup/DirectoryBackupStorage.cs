using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Files.Shell;

namespace Replication.Backup;

/// <summary>Keeps backups in a directory. Verifying and restoring need only read access. Thread-safe.</summary>
/// <param name="path">The directory. The first backup creates it.</param>
public sealed class DirectoryBackupStorage(string path) : IBackupStorage
{
    private readonly string _root = Path.GetFullPath(path);

    /// <inheritdoc/>
    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken = default) =>
        RunAsync("list", "", full => Directory.Exists(full) ? new PhysicalFileSystem(full).List("")
            : File.Exists(full) ? throw new IOException("It is a file; give the backup directory.")
            : [], cancellationToken);

    /// <inheritdoc/>
    public Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken = default) =>
        RunAsync("read", name, full => File.Exists(full) ? Read(full) : null, cancellationToken);

    /// <inheritdoc/>
    public Task CreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken = default) =>
        RunAsync("create", name, full =>
        {
            // Nodes that share such a directory may have neither a user nor a group in common.
            PhysicalFileSystem files = new(_root) { IsShared = PrivateFiles.IsSharedByAll(_root) };
            string temporary = name + FilePath.TemporaryEnding;

            // Only one writer can create the temporary file, so nobody takes the name between the check and the rename.
            using IFile file = files.Open(temporary, FileOpenMode.New);
            try
            {
                file.Write(0, File.Exists(full) ? throw new IOException("The file already exists.") : content.Span);
                file.Sync();
                files.Rename(temporary, name);
            }
            catch
            {
                files.Delete(temporary);
                throw;
            }

            files.SyncDirectory("");
            return true;
        }, cancellationToken);

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        RunAsync("delete", name, full =>
        {
            SharingRetry.Run(() => File.Delete(full));

            // After a power loss, a manifest must not come back without the files that were deleted after it.
            new PhysicalFileSystem(_root).SyncDirectory("");
            return true;
        }, cancellationToken);

    /// <summary>Returns the directory's full path.</summary>
    public override string ToString() => _root;

    // With less sharing, Windows would refuse a file that its writer has just renamed, and keep it from being pruned.
    private static byte[] Read(string full)
    {
        using FileStream file = SharingRetry.Get(() => new FileStream(
            full, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0));
        byte[] content = BoundedInput.BufferFor(file.Length);
        file.ReadExactly(content);
        return content;
    }

    private async Task<T> RunAsync<T>(string verb, string name, Func<string, T> work, CancellationToken token)
    {
        string full = Path.Combine(_root, FilePath.Check(name));
        try
        {
            return await Task.Run(() => work(full), token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or StorageFailedException)
        {
            throw new BackupException(
                BackupError.Unavailable, $"Cannot {verb} '{full}': {error.GetBaseException().Message}", error);
        }
    }
}
