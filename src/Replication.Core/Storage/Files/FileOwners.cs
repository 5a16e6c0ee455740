using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Replication.Storage.Files;

/// <summary>Keeps a directory usable for its node when another user, usually root, writes to it.</summary>
/// <remarks>Owners change only on Linux, and only as far as the process and the volume allow.</remarks>
internal static partial class FileOwners
{
    private const int CurrentDirectory = -100;
    private const int NoFollow = 0x100;
    private const int PathOnly = 0x200000;
    private const uint ModeUserAndGroup = 0x2 | 0x8 | 0x10;
    private const uint Unchanged = uint.MaxValue;
    private const string AccessList = "system.posix_acl_access";
    private const UnixFileMode Special = UnixFileMode.SetUser | UnixFileMode.SetGroup | UnixFileMode.StickyBit;

    /// <summary>Gives a new entry its directory's owner if root made it, and the group that shares the directory.
    /// </summary>
    public static void Inherit(string path)
    {
        string parent = Path.GetDirectoryName(path)!;
        if (OwnerOfEntries(Find(CurrentDirectory, parent)) is null)
        {
            return;
        }

        // The owner can turn any part of the path into a symbolic link, so both steps must use one open directory.
        int error = SystemCalls.Open(parent, PathOnly, out SafeFileHandle handle);
        using (handle)
        {
            int directory = (int)handle.DangerousGetHandle();
            if (error == 0 && OwnerOfEntries(Find(directory, ".")) is var (user, group))
            {
                _ = ChangeOwnerAt(directory, Path.GetFileName(path), user, group, NoFollow);
            }
        }
    }

    /// <summary>Gives a new file the owner, the mode and the access list of the one that it will replace.</summary>
    /// <returns>Whether it has them all. A missing original, or a symbolic link, passes nothing on.</returns>
    public static bool Copy(string original, SafeFileHandle file)
    {
        if (OperatingSystem.IsWindows() || new FileInfo(original) is not { Exists: true, LinkTarget: null } found)
        {
            return false;
        }

        bool isCopied = false;
        if (Find(CurrentDirectory, original, NoFollow) is { } old)
        {
            // A caller who may not give the file away can often still set its group.
            _ = ChangeOwner(file, Unchanged, old.Group);
            byte[] list = new byte[64 << 10];
            nint length = GetAttribute(original, AccessList, list, list.Length);
            bool hasList = length <= 0 || SetAttribute(file, AccessList, list, length, 0) == 0;
            isCopied = ChangeOwner(file, old.User, old.Group) == 0 && hasList;
        }

        // Volumes with fixed modes refuse any change.
        if ((found.UnixFileMode & ~Special) is var mode && mode != File.GetUnixFileMode(file))
        {
            File.SetUnixFileMode(file, mode);
        }

        return isCopied;
    }

    // The owner of a directory in which everyone may write has no claim to its files.
    private static (uint User, uint Group)? OwnerOfEntries(Status? directory) =>
        directory is not { } found || found.Allows(UnixFileMode.OtherWrite) ? null
        : Environment.IsPrivilegedProcess && found.User != 0 ? (found.User, found.Group)
        : found.Allows(UnixFileMode.GroupWrite) ? (Unchanged, found.Group)
        : null;

    private static Status? Find(int directory, string path, int flags = 0)
    {
        try
        {
            return OperatingSystem.IsLinux() && Statx(directory, path, flags, ModeUserAndGroup, out var found) == 0
                ? found
                : null;
        }
        catch (EntryPointNotFoundException)
        {
            // Before glibc 2.28 and musl 1.2.5.
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string path, int flags, uint mask, out Status status);

    [LibraryImport("libc", EntryPoint = "fchownat", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwnerAt(int directory, string name, uint user, uint group, int flags);

    [LibraryImport("libc", EntryPoint = "fchown")]
    private static partial int ChangeOwner(SafeFileHandle file, uint user, uint group);

    [LibraryImport("libc", EntryPoint = "lgetxattr", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint GetAttribute(string path, string name, Span<byte> value, nint size);

    [LibraryImport("libc", EntryPoint = "fsetxattr", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetAttribute(
        SafeFileHandle file, string name, ReadOnlySpan<byte> value, nint size, int flags);

    // Unlike struct stat, struct statx has one layout on all processors.
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct Status
    {
        [FieldOffset(20)]
        public uint User;

        [FieldOffset(24)]
        public uint Group;

        [FieldOffset(28)]
        public ushort Mode;

        public readonly bool Allows(UnixFileMode right) => ((UnixFileMode)Mode).HasFlag(right);
    }
}
