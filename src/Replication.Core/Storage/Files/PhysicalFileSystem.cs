using Microsoft.Win32.SafeHandles;
using Replication.Storage.Files;
using Replication.Storage.Files.Shell;

namespace Replication.Hosting;

/// <summary>The files below a directory of the local disk. Thread-safe.</summary>
/// <remarks>It syncs through system calls such as fdatasync, because the framework's flush hides their errors. On Unix,
/// only the owner and the group can access the files that it creates.</remarks>
public sealed class PhysicalFileSystem : IFileSystem
{
    private const int SharingViolation = 32;
    private const int WouldBlockLinux = 11;
    private const int WouldBlockMac = 35;
    private const FileShare Sharing = FileShare.ReadWrite | FileShare.Delete;

    private readonly string _root;

    /// <summary>Opens a directory, and durably creates it if it does not exist.</summary>
    /// <param name="root">The directory.</param>
    /// <exception cref="StorageFailedException">It can't be created.</exception>
    public PhysicalFileSystem(string root)
    {
        ArgumentException.ThrowIfNullOrEmpty(root);
        _root = Path.GetFullPath(root);
        CreateDurably(Path.TrimEndingDirectorySeparator(_root), isPrivate: true);
    }

    internal string Root => _root;

    /// <summary>Gets whether the umask alone decides who may read new files.</summary>
    internal bool IsShared { get; init; }

    /// <summary>Gets whether a file that is rewritten atomically keeps its owner and mode.</summary>
    internal bool KeepsPermissions { get; init; }

    /// <inheritdoc/>
    public IFile Open(string path, FileOpenMode mode)
    {
        string full = Full(path);
        FileMode fileMode = mode switch
        {
            FileOpenMode.Existing => FileMode.Open,
            FileOpenMode.New => FileMode.CreateNew,
            _ => FileMode.OpenOrCreate,
        };
        return Guard("open", full, () => SharingRetry.Get(() => OpenFile(full, fileMode)));
    }

    /// <inheritdoc/>
    /// <remarks>Omits entries that belong to the volume or the operating system, such as <c>lost+found</c> and
    /// <c>.DS_Store</c>, so a fresh volume is empty.</remarks>
    public IReadOnlyList<string> List(string directory)
    {
        string full = Full(directory);
        return Guard<IReadOnlyList<string>>("list directory", full, () => IsDirectory(full)
            ? [.. Directory.EnumerateFileSystemEntries(full)
                .Select(entry => Path.GetFileName(entry))
                .Where(name => !VolumeEntries.Contains(name))
                .Order(StringComparer.Ordinal)]
            : []);
    }

    /// <inheritdoc/>
    public void CreateDirectory(string directory)
    {
        string full = Full(directory);
        Guard("create directory", full, () =>
        {
            CreateBelowRoot(full);
            return 0;
        });
    }

    /// <inheritdoc/>
    public void Rename(string source, string target)
    {
        string full = Full(source);
        string fullTarget = Full(target);
        Guard("rename", full, () =>
        {
            SharingRetry.Run(() => File.Move(full, fullTarget, overwrite: true));
            return 0;
        });
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        string full = Full(path);
        Guard("delete", full, () =>
        {
            SharingRetry.Run(() => File.Delete(full));
            return 0;
        });
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string directory)
    {
        string full = Full(directory);
        Guard("delete directory", full, () =>
        {
            if (Directory.Exists(full))
            {
                SharingRetry.Run(() => Directory.Delete(full, recursive: true));
            }

            return 0;
        });
    }

    /// <inheritdoc/>
    public void SyncDirectory(string directory) => Sync("sync directory", Full(directory));

    /// <inheritdoc/>
    public IDisposable Lock(string path)
    {
        string full = Full(path);
        if (OperatingSystem.IsWindows())
        {
            return Guard("lock", full, () => LockOnWindows(full));
        }

        if (!File.Exists(full))
        {
            Guard("create", full, () => OpenFile(full, FileMode.OpenOrCreate)).Dispose();
        }

        // Opened by the system's own call: the framework would take a shared lock of its own on the file.
        int openError = SystemCalls.Open(full, SystemCalls.ReadOnly, out SafeFileHandle handle);
        if (openError != 0)
        {
            throw Failure("open", full, openError);
        }

        int error = SystemCalls.LockExclusively(handle);
        if (error == 0)
        {
            return handle;
        }

        handle.Dispose();
        throw error is WouldBlockLinux or WouldBlockMac ? InUse(full, null) : Failure("lock", full, error);
    }

    /// <inheritdoc/>
    public long GetFreeBytes() => Guard("get the free space of", _root, () => new DriveInfo(_root).AvailableFreeSpace);

    // As in df, blocks that are reserved for others do not count.
    long IFileSystem.GetTotalBytes() => Guard("get the size of", _root, () =>
    {
        DriveInfo drive = new(_root);
        return drive.TotalSize - drive.TotalFreeSpace + drive.AvailableFreeSpace;
    });

    bool IFileSystem.TryLink(string source, string target)
    {
        try
        {
            File.CreateHardLink(Full(target), Full(source));
            return true;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    internal static StorageFailedException Failure(string operation, string path, int error)
    {
        IOException cause = FileErrors.FromSystem(error);
        return new($"Could not {operation} '{path}': {cause.Message} {Advice(FileErrors.IsDiskFull(cause))}");
    }

    internal static T Guard<T>(string operation, string path, Func<T> call)
    {
        try
        {
            return call();
        }
        catch (Exception exception) when (
            exception is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            throw Failure(operation, path, exception);
        }
    }

    internal static StorageFailedException Failure(string operation, string path, Exception exception) => new(
        $"Could not {operation} '{path}': {exception.Message} "
            + (FileErrors.IsTemporaryCause(exception)
            ? "Check the permissions, the open-file limit and the free memory, then start the node again."
            : Advice(FileErrors.IsDiskFull(exception))),
        exception);

    private static void CreateBelowRoot(string full)
    {
        if (!Directory.Exists(full) && Path.GetDirectoryName(full) is { } parent)
        {
            CreateBelowRoot(parent);
            PrivateFiles.CreateDirectory(full);
            FileOwners.Inherit(full);
        }
    }

    // Directory.Exists hides errors, so a directory that may not be searched would look empty.
    private static bool IsDirectory(string full) => Directory.Exists(full)
        || (new DirectoryInfo(full).Attributes is not (FileAttributes)(-1) and var found
            && found.HasFlag(FileAttributes.Directory));

    private static void CreateDurably(string directory, bool isPrivate)
    {
        if (Directory.Exists(directory))
        {
            return;
        }

        string? parent = Path.GetDirectoryName(directory);
        if (parent is not null)
        {
            // The directory may be handed to another user, who must then be able to reach it.
            CreateDurably(parent, isPrivate: false);
        }

        Guard("create directory", directory,
            () => isPrivate ? PrivateFiles.CreateDirectory(directory) : Directory.CreateDirectory(directory));
        Sync("sync directory", parent ?? directory);
    }

    private static string Advice(bool isFull) => isFull
        ? "The disk is full: free some space, then start the node again."
        : "Check the disk and the permissions, then start the node again; replace the disk if the system log reports "
            + "errors for it.";

    private static FileStream LockOnWindows(string full)
    {
        try
        {
            // Refusing other writers is enough. Scanners and backup programs may read the file.
            return SharingRetry.Get(
                () => new FileStream(full, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.Read));
        }
        catch (IOException exception) when (FileErrors.WindowsCodeOf(exception) == SharingViolation)
        {
            throw InUse(full, exception);
        }
    }

    private static DataDirectoryException InUse(string full, Exception? inner) =>
        new($"{full} is locked: another process uses this data directory. Stop it, or use another directory.", inner);

    private static void Sync(string operation, string full)
    {
        int error = SystemCalls.SyncDirectory(full, out bool wasOpened);
        if (error != 0)
        {
            // Without a cause, a failed flush never counts as temporary.
            throw wasOpened ? Failure(operation, full, error) : Failure(operation, full, FileErrors.FromSystem(error));
        }
    }

    private PhysicalFile OpenFile(string full, FileMode mode)
    {
        try
        {
            return mode == FileMode.Open || MayReuse() ? OpenAs(FileMode.Open)
                : IsShared ? OpenAs(mode)
                : CreateFile(full);
        }
        catch (IOException) when (MayReuse())
        {
            // Another process has just created it.
            return OpenAs(FileMode.Open);
        }
        catch (UnauthorizedAccessException) when (Directory.Exists(full))
        {
            throw new IOException("It is a directory.");
        }

        bool MayReuse() => mode == FileMode.OpenOrCreate && Path.Exists(full);

        PhysicalFile OpenAs(FileMode how) => new(full, File.OpenHandle(full, how, FileAccess.ReadWrite, Sharing));
    }

    private PhysicalFile CreateFile(string full)
    {
        // Only a stream can be created with permissions. Only this mode creates nothing behind a symbolic link.
        FileStream stream = PrivateFiles.Open(
            full, new() { Mode = FileMode.CreateNew, Access = FileAccess.ReadWrite, Share = Sharing, BufferSize = 0 });
        try
        {
            FileOwners.Inherit(full);
            if (KeepsPermissions && full.EndsWith(FilePath.TemporaryEnding, StringComparison.Ordinal))
            {
                _ = FileOwners.Copy(full[..^FilePath.TemporaryEnding.Length], stream.SafeFileHandle);
            }

            return new(full, stream.SafeFileHandle, stream);
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    private string Full(string path) => Path.Combine(_root, FilePath.Check(path));
}

/// <summary>An open file of the machine's disk.</summary>
internal sealed class PhysicalFile(string path, SafeFileHandle handle, FileStream? owner = null) : IFile
{
    private DirectWriter? _direct;
    private bool _hasTriedDirect;

    public long Length => PhysicalFileSystem.Guard("get the length of", path, () => RandomAccess.GetLength(handle));

    public int Read(long offset, Span<byte> destination)
    {
        try
        {
            int total = 0;
            while (total < destination.Length)
            {
                int read = RandomAccess.Read(handle, destination[total..], offset + total);
                if (read == 0)
                {
                    break;
                }

                total += read;
            }

            return total;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw PhysicalFileSystem.Failure("read", path, exception);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> source) => Write(offset, source, direct: null);

    public void WriteDirect(long offset, ReadOnlySpan<byte> source)
    {
        if (!_hasTriedDirect)
        {
            (_direct, _hasTriedDirect) = (DirectWriter.TryOpen(handle), true);
        }

        bool isWholePages = offset % DirectWriter.PageBytes == 0 && source.Length % DirectWriter.PageBytes == 0;
        Write(offset, source, isWholePages ? _direct : null);
    }

    public void Sync()
    {
        int error = SystemCalls.SyncData(handle);
        if (error != 0)
        {
            throw PhysicalFileSystem.Failure("sync", path, error);
        }
    }

    public void DropCache()
    {
        int error = SystemCalls.DropCache(handle);
        if (error != 0)
        {
            throw PhysicalFileSystem.Failure("drop the cache of", path, error);
        }
    }

    public void SetLength(long length)
    {
        try
        {
            SharingRetry.Run(() => RandomAccess.SetLength(handle, length));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw PhysicalFileSystem.Failure("set the length of", path, exception);
        }
    }

    public void Dispose()
    {
        _direct?.Dispose();
        owner?.Dispose();
        handle.Dispose();
    }

    private void Write(long offset, ReadOnlySpan<byte> source, DirectWriter? direct)
    {
        try
        {
            if (direct is null)
            {
                RandomAccess.Write(handle, source, offset);
            }
            else
            {
                direct.Write(offset, source);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw PhysicalFileSystem.Failure("write", path, exception);
        }
    }
}
