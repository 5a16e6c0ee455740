using Harness.Bugs;
using Replication.Simulation.Bugs;

namespace Replication.HarnessTests;

/// <summary>Builds nodes with a planted bug, and requires the harness to find it.</summary>
[Collection("Clusters")]
[Trait("Size", "Full")]
public sealed class PlantedBugTests
{
    [Theory]
    [InlineData("reads-without-a-quorum", "cas-register", "Not linearizable")]
    [InlineData("sync-error-swallowed", "nodes", "flushed its log again after a flush had failed")]
    public async Task The_bug_is_found_by_a_run_that_unpatched_nodes_pass(string bug, string check, string reason)
    {
        string repository = SourceCopy.FindRepository(AppContext.BaseDirectory);
        SoughtBug sought = SoughtBug.ReadAll(repository).Single(each => each.Bug.Name == bug);
        using TemporaryDirectory directory = new("replication-planted") { Keep = true };
        BugSearch search = new(repository, runsMax: 5, directory.Path, commit: "");

        BugRow row = await search.RunAsync([sought], CancellationToken.None).SingleAsync();

        Assert.True(row.Check == check && row.Sound == "valid", $"{row} in {directory.Path}");
        Assert.Contains(reason, row.Reason, StringComparison.Ordinal);
        directory.Keep = false;
    }
}
