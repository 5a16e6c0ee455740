using System.Globalization;

namespace Replication.Generated;

/// <summary>Typed values come back, old releases erase nothing, and lookups equal scans.</summary>
public sealed class GeneratedTests(ITestOutputHelper output)
{
    private const int DefaultSeeds = 60;

    [Fact]
    public async Task Generated_types_and_their_versions_keep_the_guarantees()
    {
        int seeds = Setting("GENERATED_SEEDS", DefaultSeeds);

        Report report =
            await Report.RunAsync(Enumerable.Range(Setting("GENERATED_FIRST_SEED", 1), seeds), TypeEmitter.Emit);

        output.WriteLine($"{report}\n{Environment.CpuUsage.TotalTime.TotalSeconds:F0} s of CPU time");
        Assert.False(report.HasFaults, "The output has the faults. GENERATED_FIRST_SEED starts at a seed.");
        string[] situations =
        [
            "writes accepted", "writes refused", "unknown members kept", "unreadable items overwritten",
            "indexes compared", "indexes invalid", "indexes refused",
        ];
        Assert.All(seeds < DefaultSeeds ? [] : situations, each => Assert.True(report[each] > 0, $"No {each}."));
    }

    // These seeds depend on the generator. They have shapes that only a long run draws.
    [Fact]
    public async Task Rare_shapes_are_accepted_or_refused_with_their_member()
    {
        int[] seeds =
        [
            342, 483, 879, 1077, 2005, 2339, 2498, 2919, 3153, 3340, 3360, 4044, 4716, 4733, 4779, 4891, 5635, 6863,
            7452, 7678, 7910, 8058, 8355, 8436, 8457, 9342, 9452, 9833, 10807, 11745, 12442, 12658, 13548, 15447, 15672,
            16343, 16860, 18766, 19203, 20970, 21138, 21886, 24695, 27367, 31885, 32817,
        ];

        Report report = await Report.RunAsync(seeds, TypeEmitter.Emit);

        Assert.False(report.HasFaults, report.ToString());
    }

    private static int Setting(string name, int fallback) =>
        Environment.GetEnvironmentVariable(name) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : fallback;
}
