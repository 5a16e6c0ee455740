using System.Diagnostics;
using System.Globalization;
using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>The resident memory and the allocated disk space of the largest node, after a number of calls.</summary>
internal sealed record FootprintSample(int Second, long Calls, long MemoryMiB, long DiskMiB);

/// <summary>Samples memory and disk use every second under an uninterrupted load.</summary>
internal static class SoakMeasurement
{
    public static async Task<List<FootprintSample>> RunAsync(IElectedSystem system, Workload load, LoadOptions options)
    {
        ThroughputMeasurement measurement = new(system, load, options);
        Task<ThroughputResult> running = measurement.RunAsync(options.Passes, TimeSpan.Zero, options.Soak);
        List<FootprintSample> samples = [];
        Stopwatch clock = Stopwatch.StartNew();
        while (await Task.WhenAny(running, Task.Delay(1000)) != running)
        {
            long[] disks = await Task.WhenAll(system.Nodes.Select(node => DiskMiBAsync(node.Directory)));
            long memory = system.Nodes.Max(node => MemoryMiB(node.ProcessId));
            samples.Add(new((int)clock.Elapsed.TotalSeconds, measurement.Completed, memory, disks.Max()));
        }

        Console.WriteLine($"soak, {system.Name}: {(await running).PerSecond:N0}/s, {(await running).Failed} failed");
        return samples;
    }

    public static long MemoryMiB(int processId)
    {
        using Process process = Process.GetProcessById(processId);
        return process.WorkingSet64 >> 20;
    }

    // File lengths would count the holes of sparse files. du still prints a total if a file vanishes meanwhile.
    private static async Task<long> DiskMiBAsync(string directory)
    {
        using Process du =
            ServerProcess.Start([], ["du", "-sm", directory], start => start.RedirectStandardOutput = true);
        return long.Parse((await du.StandardOutput.ReadToEndAsync()).Split('\t')[0], CultureInfo.InvariantCulture);
    }
}
