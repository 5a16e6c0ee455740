using System.Globalization;

namespace Replication.SystemTests.Benchmarks;

/// <summary>What a program allocates that has the leader within itself: real disk, real followers, optimized
/// code.</summary>
[Collection(Tool.ReleaseBuilds)]
public sealed class EmbeddedAllocationTests
{
    [Fact]
    public async Task A_put_of_256_bytes_among_256_in_flight_allocates_at_most_500_bytes_end_to_end()
    {
        string project = Path.Combine(Tool.RepositoryRoot, "benchmarks", "Replication.Embedded");

        ToolResult result = await Tool.RunAsync(
            "dotnet", ["run", "-c", "Release", "--project", project, "--", "3", "1", "256"], minutes: 8);

        result.AssertSuccess();
        string[][] rows = [.. result.Lines.Select(line => line.Split('|', StringSplitOptions.TrimEntries))];
        int column = Array.IndexOf(rows.First(row => row is [_, "Load", ..]), "Allocated");

        // The median of three loads. The warm-up before them has filled the store, however slow the machine is.
        int bytes = rows.Where(row => row is [_, "put", ..]).Select(row =>
            int.Parse(row[column].TrimEnd(' ', 'B'), NumberStyles.AllowThousands, CultureInfo.InvariantCulture))
            .Order().ElementAt(1);
        Assert.InRange(bytes, 1, 500);
    }
}
