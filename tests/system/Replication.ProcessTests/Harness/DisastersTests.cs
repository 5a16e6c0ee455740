using Harness.Campaigns;
using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Disasters.Steps;
using Harness.Operations;
using Replication.Simulation.Bugs;
using Replication.Testing.Checkers;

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

    [Fact]
    public void An_imported_order_may_not_vanish_again()
    {
        OrderLedger ledger = new();
        ledger.Add(Order("east", 0, 1));
        ledger.AllowLoss(_ => true, needsReport: true);
        ledger.Compare(new HashSet<string>(), DateTimeOffset.MaxValue);
        Assert.Equal(["placed/0"], ledger.Missed);
        ledger.AddReported(["placed/0"]);
        ledger.NoteImported(["placed/0"]);
        ledger.Settle();

        Assert.Throws<ViolationException>(() => ledger.Compare(new HashSet<string>(), DateTimeOffset.MaxValue));
    }

    // The lost order 'a' has seat 1 and the coupon 'c'.
    [Theory]
    [InlineData("a", 1, "c", false, 1, 1, null)]
    [InlineData("a", 1, "c", false, 0, 1, "0 events")]
    [InlineData("a", 1, "c", false, 2, 1, "2 events")]
    [InlineData("a", 1, "c", false, 1, 0, "0 receipts")]
    [InlineData("a", 1, "c", false, 1, 2, "2 receipts")]
    [InlineData("b", 1, null, true, 0, 0, null)]
    [InlineData("b", 2, "c", true, 0, 1, null)]
    [InlineData("b", 2, null, true, 0, 0, "no later write conflicts")]
    [InlineData("b", 1, null, false, 0, 0, "does not list")]
    [InlineData("b", 1, null, true, 1, 0, "1 events")]
    public void A_lost_order_is_back_exactly_once_or_conflicts(
        string present, int seat, string? coupon, bool isListed, int events, int receipts, string? problem)
    {
        ShopData.Order lost = new("ada", Seat: 1, Coupon: "c", Shipped: false, Note: null);
        ShopState state = new(
            new HashSet<string> { $"placed/{present}" },
            new Dictionary<string, ShopData.Order> { [present] = lost with { Seat = seat, Coupon = coupon } },
            [.. Enumerable.Repeat("placed/a", events)],
            new Dictionary<string, int> { ["a"] = receipts });
        ImportCheck check = new();

        AssertProblem(problem, () => check.Check(
            ["placed/a"], new Dictionary<string, ShopData.Order> { ["a"] = lost },
            new HashSet<string> { isListed ? "a" : "other" }, state));

        bool isExercised = !check.Verdict.Reason.StartsWith("Not exercised", StringComparison.Ordinal);
        Assert.Equal(present == "a" && problem is null, isExercised);
    }

    [Theory]
    [InlineData(false, null, null, null)]
    [InlineData(true, "current", null, null)]
    [InlineData(false, "deleted", null, "serves the data")]
    [InlineData(true, "current deleted", null, "serves the data")]
    [InlineData(false, "", null, "but exists")]
    [InlineData(true, "", null, "lacks its")]
    [InlineData(true, "current", "deleted", "nobody has restored")]
    public void A_deleted_store_is_never_served(bool isRecreated, string? keys, string? keptKeys, string? problem) =>
        AssertProblem(problem, () => DeletionCheck.Check(
            new("s", "s.deleted", isRecreated), keys?.Split(' ', StringSplitOptions.RemoveEmptyEntries),
            keptKeys?.Split(' ')));

    [Fact]
    public void A_deletion_counts_only_with_an_automatic_failover()
    {
        DeletionCheck check = new();
        Assert.StartsWith("Not exercised", check.Verdict.Reason, StringComparison.Ordinal);

        check.Add(new("s", "s.deleted", IsRecreated: false));
        Assert.Equal(Validity.Unknown, check.Verdict.Validity);

        check.NoteTakeover();
        Assert.Equal(Validity.Valid, check.Verdict.Validity);
    }

    [Fact]
    public void A_standby_may_wait_for_the_operator_only_after_a_long_outage()
    {
        TakeoverCheck check = new() { CopyingUntil = Start };

        Assert.Throws<ViolationException>(() => check.NoteWait(Start.AddSeconds(20), ""));
        check.NoteWait(Start.AddSeconds(70), "");

        Assert.Equal(1, check.Waits);
    }

    private static void AssertProblem(string? expected, Action check)
    {
        if (expected is null)
        {
            Assert.Null(Record.Exception(check));
            return;
        }

        Assert.Contains(expected, Assert.Throws<ViolationException>(check).Message, StringComparison.Ordinal);
    }

    private static Write Order(string region, int began, int ended) => new(
        $"placed/{began}", region, IsGeo: false, Start.AddSeconds(began), Start.AddSeconds(ended),
        WriteOutcome.Committed, "");
}
