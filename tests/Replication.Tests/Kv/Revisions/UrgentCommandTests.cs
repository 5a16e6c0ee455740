using Replication.Kv.Duties;
using Replication.Kv.Machine;
using Replication.Log.Links;
using Replication.Log.Machine;

namespace Replication.Tests.Kv.Revisions;

public sealed class UrgentCommandTests
{
    [Fact]
    public async Task A_store_lets_only_the_upkeep_of_existing_leases_pass_a_backlog()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        StoreDuties duties = (await cluster.KvAsync()).Replica.Duties!;

        var urgent = Enum.GetValues<StoreCommandKind>()
            .Where(kind => duties.IsUrgent(StoreCommand.Of(kind, 7).ToPayload()));

        Assert.Equal("KeepAlive AdvanceLeaseClock Revoke Expire TimedTick", string.Join(' ', urgent));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_log_lets_commits_and_releases_pass_a_backlog_but_not_new_claims(bool release)
    {
        LogDuties duties = new(null!, () => 1, 0);
        Assert.True(duties.IsUrgent(LogControl.Commit(new("c", 1, 1, default), default, release).ToPayload()));
        Assert.False(duties.IsUrgent(LogControl.Claim("c", "i", TimeSpan.FromHours(1), LogStart.End).ToPayload()));
    }
}
