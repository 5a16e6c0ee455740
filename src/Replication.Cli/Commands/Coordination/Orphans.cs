using System.Globalization;
using System.Runtime.InteropServices;

namespace Replication.Cli.Commands;

/// <summary>The processes that a program leaves behind. Linux makes them children of this process, even if they start
/// a new session. Unlike a process group of its own, that leaves the program its terminal.</summary>
internal sealed class Orphans
{
    private const int SetChildSubreaper = 36;
    private const int NoHang = 1;

    // A shell hands its children on through exec, such as the reader in "> >(tee log)".
    private readonly HashSet<int> _inherited = [.. Children()];

    /// <summary>Adopts the orphans of programs that start from now on; null if the system cannot.</summary>
    public static Orphans? TryAdopt() => OperatingSystem.IsLinux() && File.Exists("/proc/self/stat")
        && SetProcessOption(SetChildSubreaper, 1, 0, 0, 0) == 0 ? new() : null;

    /// <summary>Reaps the orphans that have ended, and lists the others.</summary>
    /// <param name="program">The program while it runs, which the runtime reaps.</param>
    public List<int> Collect(int? program)
    {
        while (true)
        {
            // One that has just ended may have left children that this scan missed.
            List<int> found = [.. Children().Where(id => id != program && !_inherited.Contains(id))];
            if (found.RemoveAll(id => WaitForProcess(id, 0, NoHang) == id) == 0 || found.Count > 0)
            {
                return found;
            }
        }
    }

    private static IEnumerable<int> Children()
    {
        string self = $"{Environment.ProcessId}";
        foreach (string path in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(path), CultureInfo.InvariantCulture, out int id) && ParentOf(id) == self)
            {
                yield return id;
            }
        }
    }

    private static string? ParentOf(int id)
    {
        try
        {
            // The line starts with "ID (NAME) STATE PARENT", and the name may contain anything.
            string line = File.ReadAllText($"/proc/{id}/stat");
            return line[(line.LastIndexOf(')') + 1)..].Split(' ', 4) is [_, _, var parent, _] ? parent : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    [DllImport("libc", EntryPoint = "prctl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SetProcessOption(int option, nuint value, nuint unused1, nuint unused2, nuint unused3);

    [DllImport("libc", EntryPoint = "waitpid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int WaitForProcess(int processId, nint status, int options);
}
