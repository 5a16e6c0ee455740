using System.Globalization;

namespace Replication.Storage.Files;

/// <summary>Reads how many files this process may have open.</summary>
internal static class OpenFileLimit
{
    private const string Limits = "/proc/self/limits";

    /// <summary>Returns null except on Linux.</summary>
    public static int? Read()
    {
        foreach (string line in OperatingSystem.IsLinux() && File.Exists(Limits) ? File.ReadAllLines(Limits) : [])
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["Max", "open", "files", var soft, ..]
                && int.TryParse(soft, CultureInfo.InvariantCulture, out int limit))
            {
                return limit;
            }
        }

        return null;
    }
}
