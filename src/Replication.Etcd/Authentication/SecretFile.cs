using Microsoft.Win32.SafeHandles;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Etcd.Authentication;

/// <summary>Changes a text file that running nodes read, and keeps its owner and permissions.</summary>
internal static class SecretFile
{
    private const int Attempts = 400;
    private const int PauseMilliseconds = 50;
    private const int WouldBlock = 11;

    public static FileStream OpenRead(string path) =>
        Open(path, new() { Share = FileShare.ReadWrite | FileShare.Delete });

    /// <summary>Replaces the file atomically. If a new file cannot get its owner or its place, writes in place.
    /// </summary>
    /// <param name="path">The file. A missing one is created for its owner alone.</param>
    /// <param name="change">Makes the new content from the old. Blank lines at its end must be harmless.</param>
    public static void Rewrite(string path, Func<FileStream, byte[]> change)
    {
        FileInfo given = new(path);
        string target = (given.LinkTarget is null ? given : given.ResolveLinkTarget(returnFinalTarget: true)!).FullName;
        try
        {
            using SafeFileHandle? turn = OperatingSystem.IsLinux() ? LockFolder(Path.GetDirectoryName(target)!) : null;
            if (turn is null || IsEmpty(target) || !TryReplace(target, change))
            {
                // The file's own lock keeps nodes from reading half of it.
                using FileStream stream = Open(target, Exclusive(FileMode.OpenOrCreate));
                Overwrite(stream, change(Regular(stream)));
            }

            if (turn is not null)
            {
                new PhysicalFileSystem(Path.GetDirectoryName(target)!).SyncDirectory("");
            }
        }
        catch (StorageFailedException e)
        {
            throw new IOException(e.GetBaseException().Message, e);
        }
    }

    // Two commands must not lose a change, and a lock on the file would not outlast its replacement.
    private static SafeFileHandle? LockFolder(string path)
    {
        if (!Directory.Exists(path) || SystemCalls.Open(path, SystemCalls.ReadOnly, out SafeFileHandle folder) != 0)
        {
            return null;
        }

        for (int attempt = 1; SystemCalls.LockExclusively(folder) == WouldBlock; attempt++)
        {
            if (attempt == Attempts)
            {
                folder.Dispose();
                throw new IOException($"Another process has locked '{path}'. Try again when it has ended.");
            }

            Thread.Sleep(PauseMilliseconds);
        }

        return folder;
    }

    private static bool TryReplace(string path, Func<FileStream, byte[]> change)
    {
        const int IsMountPoint = 16, ReadOnlyVolume = 30;
        string temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        using FileStream old = OpenRead(path);
        byte[] content = change(old);
        try
        {
            using (FileStream stream = new(temporary, Exclusive(FileMode.CreateNew)))
            {
                if (!FileOwners.Copy(path, stream.SafeFileHandle))
                {
                    return false;
                }

                Overwrite(stream, content);
            }

            File.Move(temporary, path, overwrite: true);
            return true;
        }
        catch (Exception e) when (
            e is UnauthorizedAccessException or IOException { HResult: IsMountPoint or ReadOnlyVolume })
        {
            return false;
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static void Overwrite(FileStream stream, byte[] content)
    {
        PhysicalFile file = new(stream.Name, stream.SafeFileHandle);
        int length = (int)file.Length;
        byte[] padded = new byte[Math.Max(length, content.Length)];
        Array.Fill(padded, (byte)'\n');

        // Blank lines take the space first, so the file is valid after each step, and on a full disk.
        file.Write(length, padded.AsSpan(length));
        file.Sync();
        content.CopyTo(padded, 0);
        file.Write(0, padded);
        file.Sync();
        file.SetLength(content.Length);
    }

    // Such a file has nothing to lose, and may be a device, which must not be replaced.
    private static bool IsEmpty(string path) => new FileInfo(path) is not { Exists: true, Length: > 0 };

    private static FileStream Regular(FileStream stream) =>
        stream.CanSeek ? stream : throw new IOException("It is not a regular file.");

    private static FileStreamOptions Exclusive(FileMode mode)
    {
        FileStreamOptions options = new() { Mode = mode, Access = FileAccess.ReadWrite, Share = FileShare.None };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return options;
    }

    private static FileStream Open(string path, FileStreamOptions options)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return new(path, options);
            }
            catch (IOException e) when (e is not FileNotFoundException && attempt < Attempts && File.Exists(path))
            {
                // A node or a command holds the lock.
                Thread.Sleep(PauseMilliseconds);
            }
        }
    }
}
