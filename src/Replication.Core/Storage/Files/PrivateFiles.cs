namespace Replication.Storage.Files;

/// <summary>Creates files and directories that other users of the machine cannot read.</summary>
/// <remarks>The umask decides about the group, on which shared volumes depend. Windows inherits the parent's rights.
/// </remarks>
internal static class PrivateFiles
{
    private const UnixFileMode ForFiles =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;

    public static FileStream Create(string path) =>
        Open(path, new() { Mode = FileMode.CreateNew, Access = FileAccess.Write });

    /// <summary>Opens a file in a mode that may create it. An existing file keeps its permissions.</summary>
    public static FileStream Open(string path, FileStreamOptions options)
    {
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = ForFiles;
        }

        return new(path, options);
    }

    public static DirectoryInfo CreateDirectory(string path) => OperatingSystem.IsWindows()
        ? Directory.CreateDirectory(path)
        : Directory.CreateDirectory(path, ForFiles | UnixFileMode.UserExecute | UnixFileMode.GroupExecute);

    /// <summary>Tells whether every user may replace the files of a directory.</summary>
    public static bool IsSharedByAll(string directory) =>
        (ModeOf(directory) & (UnixFileMode.OtherWrite | UnixFileMode.StickyBit)) == UnixFileMode.OtherWrite;

    /// <summary>Gets a warning if other users can enter a directory; otherwise null.</summary>
    public static string? FindExposure(string? directory) =>
        ModeOf(directory) is var mode && mode.HasFlag(UnixFileMode.OtherExecute)
            ? $"The directory '{directory}' is open to other users of this machine (mode "
                + $"{Convert.ToString((int)mode, 8)}), who may be able to read its data. {AdviceFor(mode)}"
            : null;

    // Closing /tmp would break the machine, and closing a share would lock its other writers out.
    private static string AdviceFor(UnixFileMode mode) =>
        mode.HasFlag(UnixFileMode.StickyBit) ? "Use a new directory inside it."
        : mode.HasFlag(UnixFileMode.OtherWrite) ? "Give it a group that all its writers have, and run 'chmod 2770'."
        : "Run 'chmod o-rwx' on it.";

    private static UnixFileMode ModeOf(string? directory) =>
        !OperatingSystem.IsWindows() && !string.IsNullOrEmpty(directory)
        && new DirectoryInfo(directory) is { Exists: true } found
            ? found.UnixFileMode
            : UnixFileMode.None;
}
