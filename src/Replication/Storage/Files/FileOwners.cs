using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Replication.Storage.Files;

/// <summary>Keeps a directory usable for its node when another user, usually root, writes to it.</summary>
/// <remarks>Owners change only on Linux, and only as far as the process and the volume allow.</remarks>
internal static partial class FileOwners
{
    private const int CurrentDirectory = -100;
    private const uint ModeUserAndGroup = 0x2 | 0x8 | 0x10;
    private const uint Unchanged = uint.MaxValue;

    /// <summary>Gives a new entry its directory's owner if root made it, and the group that shares the directory.
    /// </summary>
    public static void Inherit(string path)
    {
        // The owner of a directory in which everyone may write has no claim to its files.
        if (Find(Path.GetDirectoryName(path)!) is not { } parent || parent.Allows(UnixFileMode.OtherWrite))
        {
            return;
        }

        if (Environment.IsPrivilegedProcess && parent.User != 0)
        {
            _ = ChangeOwner(path, parent.User, parent.Group);
        }
        else if (parent.Allows(UnixFileMode.GroupWrite))
        {
            _ = ChangeOwner(path, Unchanged, parent.Group);
        }
    }

    /// <summary>Gives a new file the owner and the mode of the one that it will replace, if that exists.</summary>
    public static void Copy(string original, string path, SafeFileHandle file)
    {
        if (OperatingSystem.IsWindows() || !File.Exists(original))
        {
            return;
        }

        // Volumes with fixed modes refuse any change.
        if (File.GetUnixFileMode(original) is var mode && mode != File.GetUnixFileMode(file))
        {
            File.SetUnixFileMode(file, mode);
        }

        if (Find(original) is { } old)
        {
            _ = ChangeOwner(path, Environment.IsPrivilegedProcess ? old.User : Unchanged, old.Group);
        }
    }

    private static Status? Find(string path)
    {
        try
        {
            return OperatingSystem.IsLinux() && Statx(CurrentDirectory, path, 0, ModeUserAndGroup, out var found) == 0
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

    // It does not follow a symbolic link that the directory's owner has put there.
    [LibraryImport("libc", EntryPoint = "lchown", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwner(string path, uint user, uint group);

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
