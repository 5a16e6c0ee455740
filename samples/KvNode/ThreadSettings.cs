using System.Globalization;

namespace KvNode;

/// <summary>How the threads of the process are used, unless the environment says otherwise; applied before the first
/// socket.</summary>
internal static class ThreadSettings
{
    public static void Apply()
    {
        // What a socket received is handled by the thread that waits for sockets: a hop less for each message. Nothing
        // of a node blocks there.
        SetDefault("DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS", 1);

        // There would be one such thread for each processor. On two, a single one finds more to do when it wakes.
        SetDefault("DOTNET_SYSTEM_NET_SOCKETS_THREAD_COUNT", Math.Max(1, Environment.ProcessorCount - 1));
    }

    private static void SetDefault(string variable, int value)
    {
        if (Environment.GetEnvironmentVariable(variable) is null)
        {
            Environment.SetEnvironmentVariable(variable, value.ToString(CultureInfo.InvariantCulture));
        }
    }
}
