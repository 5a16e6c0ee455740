/// <summary>Records the collector's pauses inside a server. The runtime requires this name, without a namespace.
/// </summary>
internal static class StartupHook
{
    public const string FileVariable = "BENCHMARK_PAUSE_FILE";

    public static void Initialize() => RecordPauses(Environment.GetEnvironmentVariable(FileVariable)!);

    /// <summary>Appends each pause to a file, in milliseconds. Pauses between two samples are added up, so none is
    /// missed or understated.</summary>
    public static void RecordPauses(string path)
    {
        Thread sampler = new(() =>
        {
            using StreamWriter file = new(path) { AutoFlush = true };
            TimeSpan seen = TimeSpan.Zero;
            while (true)
            {
                Thread.Sleep(5);
                TimeSpan total = GC.GetTotalPauseDuration();
                if (total > seen)
                {
                    file.WriteLine((int)Math.Ceiling((total - seen).TotalMilliseconds));
                    seen = total;
                }
            }
        });
        sampler.IsBackground = true;
        sampler.Start();
    }
}
