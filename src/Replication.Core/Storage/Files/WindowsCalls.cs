using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Replication.Storage.Files;

/// <summary><see cref="SystemCalls"/> on Windows. Each flush returns 0, or the system's error.</summary>
internal static partial class WindowsCalls
{
    private const int AddFile = 2;
    private const int AddSubdirectory = 4;
    private const int BackupSemantics = 0x02000000;

    private const int InvalidFunction = 1;
    private const int AccessDenied = 5;
    private const int NotSupported = 50;

    public static int Flush(SafeFileHandle file) => FlushFileBuffers(file) ? 0 : Marshal.GetLastPInvokeError();

    /// <summary>Flushes a directory. Without that, a power loss could undo a rename that no file's flush follows.
    /// </summary>
    public static int SyncDirectory(string path, out bool wasOpened)
    {
        // A flush needs one of the two rights to write. In the root of the system drive, users have only the second.
        int error = SyncDirectory(path, AddFile, out wasOpened);
        return error == AccessDenied && !wasOpened ? SyncDirectory(path, AddSubdirectory, out wasOpened) : error;
    }

    /// <summary>Gives a normalized, full path the prefix that lifts the limit of 260 characters.</summary>
    public static string Extend(string path) => path switch
    {
        ['\\', '\\', '?' or '.', '\\', ..] => path,
        ['\\', '\\', ..] => @"\\?\UNC" + path[1..],
        _ => @"\\?\" + path,
    };

    private static int SyncDirectory(string path, int access, out bool wasOpened)
    {
        using SafeFileHandle directory = CreateFile(
            Extend(Path.GetFullPath(path)), access, FileShare.ReadWrite | FileShare.Delete, 0, FileMode.Open,
            BackupSemantics, 0);
        wasOpened = !directory.IsInvalid;
        int error = wasOpened ? Flush(directory) : Marshal.GetLastPInvokeError();

        // Network shares cannot flush a directory.
        return wasOpened && error is InvalidFunction or NotSupported ? 0 : error;
    }

    [LibraryImport("kernel32.dll", SetLastError = true)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool FlushFileBuffers(SafeFileHandle file);

    // FileShare and FileMode.Open have the values that Windows expects.
    [LibraryImport(
        "kernel32.dll", EntryPoint = "CreateFileW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    private static partial SafeFileHandle CreateFile(
        string path, int access, FileShare share, nint security, FileMode mode, int flags, nint template);
}
