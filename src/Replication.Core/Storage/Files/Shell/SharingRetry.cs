namespace Replication.Storage.Files.Shell;

/// <summary>Repeats a call that Windows refuses because the file is open elsewhere.</summary>
/// <remarks>Virus scanners and indexers open new files briefly, and a storage error would stop the node.</remarks>
internal static class SharingRetry
{
    private const int PauseMilliseconds = 20;
    private const int WindowsRetries = 100;

    public static void Run(Action change) => Run(change, OperatingSystem.IsWindows() ? WindowsRetries : 0);

    public static T Get<T>(Func<T> open)
    {
        T result = default!;
        Run(() => result = open());
        return result;
    }

    public static void Run(Action change, int retries)
    {
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                change();
                return;
            }
            catch (Exception error) when (attempt < retries && FileErrors.MayBeOpen(error))
            {
                Thread.Sleep(PauseMilliseconds);
            }
        }
    }
}
