using Harness.Campaigns;
using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Disasters.Steps;
using Harness.Operations;
using Replication.Primitives;
using Replication.Simulation.Bugs;

namespace Replication.ProcessTests.Harness;

/// <summary>The checks of the workload <c>disasters</c> can fail, and its sequences cover its steps.</summary>
public sealed class DisastersTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.UtcNow.AddMinutes(-1);

    [Fact]
    public void The_seeds_and_the_campaign_each_have_every_step()
    {
        string plan = Path.Combine(
            SourceCopy.FindRepository(AppContext.BaseDirectory), "jepsen", "campaigns", "disasters.json");

        Assert.Equal(
            DisasterTable.Names.Order(),
            Enumerable.Range(0, 40).SelectMany(n => DisasterTable.Draw((ulong)n, 10, true)).Distinct().Order());
        Assert.Equal(
            DisasterTable.Names.Order(),
            CampaignPlan.Read(plan).SelectMany(run => run.Options.Nemeses).Distinct().Order());
    }

    [Fact]
    public void A_lost_order_needs_an_allowance_of_its_step_and_then_a_report()
    {
        OrderLedger ledger = new();
        ledger.Add(Order("east", 0, 1));
        ledger.AllowLoss(_ => true, needsReport: false);
        ledger.Settle();
        ledger.AllowLoss(write => write.Region == "west", needsReport: true);
        Assert.Throws<ViolationException>(() => ledger.Compare(new HashSet<string>(), DateTimeOffset.MaxValue));

        ledger.AllowLoss(write => write.Region == "east", needsReport: true);
        ledger.Compare(new HashSet<string>(), DateTimeOffset.MaxValue);
        Assert.Throws<ViolationException>(ledger.Settle);

        ledger.AddReported(["placed/0"]);
        ledger.Settle();
    }

    [Fact]
    public void A_refused_order_must_be_absent()
    {
        OrderLedger ledger = new();
        ledger.Add(Order("east", 0, 1) with { Outcome = WriteOutcome.Rejected });

        Assert.Throws<ViolationException>(() => ledger.Compare(new HashSet<string> { "placed/0" }, Start));
    }

    [Fact]
    public void A_restore_excuses_only_the_writes_after_its_backup()
    {
        OrderLedger ledger = new();
        ledger.Add(Order("east", 0, 1));
        ledger.Add(Order("east", 3, 4));
        ledger.AllowRestore(Start.AddSeconds(2));

        Assert.Equal(["placed/3"], ledger.ExtraEvents());
        Assert.Throws<ViolationException>(() => ledger.Compare(new HashSet<string>(), DateTimeOffset.MaxValue));
        ledger.Compare(new HashSet<string> { "placed/0" }, DateTimeOffset.MaxValue);
    }

    [Fact]
    public void A_former_primary_may_finish_a_write_but_not_begin_one_after_its_successor()
    {
        SettleFailover(Order("east", 0, 5), Order("west", 2, 3), Order("west", 6, 7));

        Assert.Throws<ViolationException>(() => SettleFailover(Order("west", 2, 3), Order("east", 4, 5)));
        Assert.Throws<ViolationException>(() => new HandoverCheck("east").Settle([Order("west", 2, 3)], "east"));

        static void SettleFailover(params Write[] writes)
        {
            HandoverCheck check = new("east");
            check.Allow();
            check.Settle(writes, "west");
        }
    }

    private static Write Order(string region, int began, int ended) => new(
        $"placed/{began}", region, IsGeo: false, Start.AddSeconds(began), Start.AddSeconds(ended),
        WriteOutcome.Committed, "");
}
