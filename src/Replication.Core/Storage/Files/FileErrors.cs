using System.Runtime.InteropServices;

namespace Replication.Storage.Files;

/// <summary>Tells damage from the errors that say nothing about a file's content.</summary>
internal static class FileErrors
{
    private const int WindowsFacility = 0x8007;

    [ThreadStatic]
    private static bool _failsFast;

    /// <summary>Gets whether this thread is within <see cref="FailFast"/>.</summary>
    public static bool FailsFast => _failsFast;

    /// <summary>Tells whether a call lacked a descriptor, memory or a permission. It may succeed later.</summary>
    /// <remarks>A failed write or flush must not be repeated, whatever its cause.</remarks>
    public static bool IsTemporary(Exception error) =>
        error is StorageFailedException { InnerException: { } cause } && IsTemporaryCause(cause);

    /// <summary>Tells whether an error of an open or a read means that the file is lost or altered.</summary>
    public static bool IsDamage(Exception error) =>
        error is StorageCorruptedException || (error is StorageFailedException && !IsTemporary(error));

    /// <summary>As <see cref="IsTemporary"/>, for an exception of the framework.</summary>
    public static bool IsTemporaryCause(Exception cause) => cause switch
    {
        UnauthorizedAccessException or OutOfMemoryException => true,

        // Windows: too many open files, not enough memory (twice), no system resources.
        IOException when WindowsCodeOf(cause) is { } code => code is 4 or 8 or 14 or 1450 || MayBeOpen(cause),

        // Elsewhere the HResult is the errno: EPERM, ENOMEM, EACCES, ENFILE, EMFILE, and EAGAIN for a locked file.
        IOException => cause.HResult is 1 or 12 or 13 or 23 or 24
            || cause.HResult == (OperatingSystem.IsMacOS() ? 35 : 11),
        _ => false,
    };

    /// <summary>Tells whether Windows may have refused a call because a file is open elsewhere.</summary>
    /// <remarks>The codes: access denied, which replacing an open file gives; sharing and lock violations; a directory
    /// that still holds a deleted file; a pending deletion; a mapped file.</remarks>
    public static bool MayBeOpen(Exception cause) =>
        cause is UnauthorizedAccessException || WindowsCodeOf(cause) is 5 or 32 or 33 or 145 or 303 or 1224;

    /// <summary>Tells whether an error is ENOSPC, or one of Windows' two codes for it.</summary>
    public static bool IsDiskFull(Exception cause) => cause.HResult == 28 || WindowsCodeOf(cause) is 39 or 112;

    /// <summary>Wraps the error number of a system call as the framework does.</summary>
    public static IOException FromSystem(int error) => new(
        $"{Marshal.GetPInvokeErrorMessage(error).TrimEnd('.')} (error {error}).",
        OperatingSystem.IsWindows() ? (WindowsFacility << 16) | error : error);

    /// <summary>Gets the Win32 code of an I/O error; null if it has none.</summary>
    public static int? WindowsCodeOf(Exception cause) =>
        cause is IOException && cause.HResult >>> 16 == WindowsFacility ? cause.HResult & 0xFFFF : null;

    /// <summary>Has this thread's reads throw temporary errors instead of waiting, for work that can be put off.
    /// </summary>
    public static Scope FailFast()
    {
        Scope scope = new(_failsFast);
        _failsFast = true;
        return scope;
    }

    /// <summary>Describes an error without its advice, which assumes that the node has stopped.</summary>
    public static string CauseOf(Exception error) => (error.InnerException ?? error).Message.TrimEnd('.');

    public readonly struct Scope(bool before) : IDisposable
    {
        public void Dispose() => _failsFast = before;
    }
}
