using Harness.Kill;

namespace Replication.HarnessTests;

[Collection("Clusters")]
[Trait("Size", "Full")]
public sealed class MembershipKillTests
{
    [Fact]
    public async Task Kills_within_snapshots_and_changes_of_members_lose_nothing_and_leave_equal_members()
    {
        using TemporaryDirectory directory = new("replication-kill-test");
        List<string> lines = [];
        KillOptions options = new() { ChangesMembers = true, Rounds = 6, Clients = 8, ValueBytes = 600, Seed = 20 };

        int failed = await new KillTest(options, directory.Path, lines.Add).RunAsync();

        Assert.True(failed == 0, string.Join('\n', lines));
        Assert.StartsWith("kills that hit: ", lines[^1], StringComparison.Ordinal);
    }
}
