namespace Replication.Hosting;

/// <summary>The file operations that a node needs. Paths are relative to the root, with '/' as the separator.</summary>
/// <remarks>Implementations must be thread-safe, and report every failure as a <see cref="StorageFailedException"/>
/// with the operation, the path and the system's error. Creating, renaming or deleting a file is durable only after
/// <see cref="SyncDirectory"/>. After a failed sync, the file's contents are undefined. A running node retries a call
/// whose inner exception reports denied access or a lack of descriptors or memory, but never a write or sync.</remarks>
public interface IFileSystem
{
    /// <summary>Opens a file for positioned reads and writes.</summary>
    /// <param name="path">The file.</param>
    /// <param name="mode">Whether it must exist.</param>
    /// <returns>The open file; the caller disposes it.</returns>
    IFile Open(string path, FileOpenMode mode);

    /// <summary>
    /// Lists the names of the files and directories directly in a directory, in ordinal order; empty if there is no
    /// such directory.
    /// </summary>
    /// <param name="directory">The directory; empty for the root.</param>
    /// <returns>The names, without the directory.</returns>
    IReadOnlyList<string> List(string directory);

    /// <summary>Creates a directory and those above it; nothing happens if it exists.</summary>
    /// <param name="directory">The directory.</param>
    void CreateDirectory(string directory);

    /// <summary>Renames a file, replacing the target if there is one.</summary>
    /// <param name="source">The file.</param>
    /// <param name="target">Its new path.</param>
    void Rename(string source, string target);

    /// <summary>Deletes a file; nothing happens if it is not there.</summary>
    /// <param name="path">The file.</param>
    void Delete(string path);

    /// <summary>Deletes a directory with its contents, if it exists.</summary>
    /// <param name="directory">The directory; not the root.</param>
    /// <remarks>Until its parent is synced, a crash may leave any part of it.</remarks>
    void DeleteDirectory(string directory);

    /// <summary>Makes the directory's entries durable.</summary>
    /// <param name="directory">The directory; empty for the root.</param>
    void SyncDirectory(string directory);

    /// <summary>Takes an exclusive lock, which is released when the process ends.</summary>
    /// <param name="path">The lock file; created if needed.</param>
    /// <returns>The lock; disposing releases it.</returns>
    /// <exception cref="DataDirectoryException">Another process or host holds it.</exception>
    IDisposable Lock(string path);

    /// <summary>Gets the free bytes of the disk.</summary>
    /// <returns>Bytes that this process may still write.</returns>
    long GetFreeBytes();

    /// <summary>Gets the disk's used and free bytes together; 0 if that is unknown.</summary>
    internal long GetTotalBytes() => 0;

    /// <summary>Gives a file that no longer changes a second name, which must be free: a hard link.</summary>
    /// <returns>False if that is impossible for any reason. The caller then copies the bytes.</returns>
    internal bool TryLink(string source, string target) => false;
}

/// <summary>An open file of an <see cref="IFileSystem"/>.</summary>
/// <remarks>Reads may be concurrent with any call. Writes, syncs and changes of length are sequential.</remarks>
public interface IFile : IDisposable
{
    /// <summary>Gets the length in bytes.</summary>
    long Length { get; }

    /// <summary>Reads bytes at an offset.</summary>
    /// <returns>The number of bytes read, which is less than requested only at the end of the file.</returns>
    int Read(long offset, Span<byte> destination);

    /// <summary>Writes bytes at an offset, and grows the file if needed. They are durable after
    /// <see cref="Sync"/>.</summary>
    void Write(long offset, ReadOnlySpan<byte> source);

    /// <summary>Like <see cref="Write"/>, for bytes that are synced soon and seldom read, and so need not be
    /// cached.</summary>
    /// <remarks>On Linux x64, <see cref="PhysicalFileSystem"/> writes whole pages of 4 KiB with O_DIRECT where that is
    /// supported. The call then waits for the disk.</remarks>
    void WriteDirect(long offset, ReadOnlySpan<byte> source) => Write(offset, source);

    /// <summary>Makes all earlier writes and the length durable.</summary>
    /// <remarks>For <c>IRecordLog.BeginFlush</c>, it must also cover concurrent writes through other handles of
    /// the file, and a failure must be reported to every open handle, as on Linux.</remarks>
    void Sync();

    /// <summary>Evicts the file's clean pages from the cache, so that later reads see the disk.</summary>
    /// <remarks>After a failed sync, the cache may have bytes that never reached the disk, and the next process must
    /// not read them. <see cref="PhysicalFileSystem"/> implements this only on Linux.</remarks>
    void DropCache();

    /// <summary>Truncates the file, or extends it with zeros.</summary>
    /// <param name="length">The new length in bytes.</param>
    void SetLength(long length);
}

/// <summary>Whether a file must exist when it is opened.</summary>
public enum FileOpenMode
{
    /// <summary>It must exist.</summary>
    Existing,

    /// <summary>It must not exist.</summary>
    New,

    /// <summary>It is created if it doesn't exist.</summary>
    ExistingOrNew,
}
