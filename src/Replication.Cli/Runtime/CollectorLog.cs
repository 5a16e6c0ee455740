using System.Runtime;
using Microsoft.Extensions.Logging;

namespace Replication.Cli.Runtime;

/// <summary>Logs the garbage collector's settings, because the runtime silently adjusts or ignores them.</summary>
internal static partial class CollectorLog
{
    private const long DefaultYoungMiB = 16;

    public static void Write(ILogger logger)
    {
        IReadOnlyDictionary<string, object> settings = GC.GetConfigurationVariables();
        string mode = GCSettings.IsServerGC ? "Server" : "Workstation";
        long heaps = GCSettings.IsServerGC && settings.GetValueOrDefault("HeapCount") is long count ? count : 1;
        long youngMiB = settings.GetValueOrDefault("GCGen0MaxBudget") is long bytes ? bytes >> 20 : 0;
        LogSettings(logger, mode, heaps, youngMiB, Environment.ProcessorCount);

        long limitMiB = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 20;
        if (heaps * youngMiB > Math.Max(DefaultYoungMiB, limitMiB / 8))
        {
            LogTooLarge(logger, heaps * youngMiB, limitMiB);
        }
    }

    [LoggerMessage(3621, LogLevel.Information, "{Mode} GC with {Heaps} heap(s) and up to {YoungMiB} MiB of generation "
        + "0 in each, on {Processors} processor(s). DOTNET_GCHeapCount sets the heaps; 0 is one for each processor.")]
    private static partial void LogSettings(ILogger logger, string mode, long heaps, long youngMiB, int processors);

    [LoggerMessage(3622, LogLevel.Warning, "Generation 0 may take {YoungMiB} MiB of a heap limit of {LimitMiB} MiB. "
        + "Lower DOTNET_GCHeapCount or DOTNET_GCGen0MaxBudget. Both are hexadecimal.")]
    private static partial void LogTooLarge(ILogger logger, long youngMiB, long limitMiB);
}
