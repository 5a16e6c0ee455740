using System.Globalization;

/// <summary>Reports a node's collector pauses on its standard error. The runtime looks for this name, without a
/// namespace, in the assembly that DOTNET_STARTUP_HOOKS names.</summary>
internal static class StartupHook
{
    /// <summary>Precedes each new maximum, in milliseconds.</summary>
    public const string PausePrefix = "longest-gc-pause ";

    public static void Initialize() => new Thread(Watch) { IsBackground = true }.Start();

    // Pauses between two samples add up, so the result is an upper bound.
    private static void Watch()
    {
        (TimeSpan before, TimeSpan longest) = (TimeSpan.Zero, TimeSpan.Zero);
        while (true)
        {
            Thread.Sleep(5);
            TimeSpan total = GC.GetTotalPauseDuration();
            if (total - before > longest)
            {
                longest = total - before;
                Console.Error.WriteLine(PausePrefix + longest.TotalMilliseconds.ToString(CultureInfo.InvariantCulture));
            }

            before = total;
        }
    }
}
