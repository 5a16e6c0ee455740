namespace Replication.Storage.Files.Shell;

/// <summary>Repeats a rename or deletion that Windows refuses because the file is open.</summary>
/// <remarks>Virus scanners and indexers open new files briefly, and a storage error would stop the node.</remarks>
internal static class SharingRetry
{
    private const int SharingViolation = unchecked((int)0x80070020);
    private const int PauseMilliseconds = 20;
    private const int WindowsRetries = 100;

    public static void Run(Action change) => Run(change, OperatingSystem.IsWindows() ? WindowsRetries : 0);

    public static void Run(Action change, int retries)
    {
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                change();
                return;
            }
            catch (Exception error) when (attempt < retries && MayBeOpen(error))
            {
                Thread.Sleep(PauseMilliseconds);
            }
        }
    }

    // Replacing an open file is reported as denied access.
    private static bool MayBeOpen(Exception error) =>
        error is UnauthorizedAccessException or IOException { HResult: SharingViolation };
}
