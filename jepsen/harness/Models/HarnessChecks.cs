using Harness.Federation;
using Harness.Federation.PostgreSql;
using Harness.Moves;
using Harness.Workloads;
using Replication.Testing.Checkers;

namespace Harness.Models;

/// <summary>The checks of <see cref="HistoryChecks"/>, and those that workloads of this harness need besides: a run and
/// the verb <c>check</c> judge by the same.</summary>
internal static class HarnessChecks
{
    /// <summary>Makes them.</summary>
    public static HistoryChecks Make()
    {
        HistoryChecks checks = new();
        checks.Add("bank", (history, _) => Verdict.All(
            BankTotals.Check(history, BankWorkload.Total), LinearizabilityChecker.Check(history, new BankModel())));
        checks.Add("contiguity", (history, _) => Verdict.All(
            LogCheck.Contiguity(history), LogFreshness.Check(history)));
        checks.Add("exactly-once", (history, _) => CounterCheck.ExactlyOnce(history));
        checks.Add("federation", (history, _) => DatabaseCheck.AppliesTo(history)
            ? Verdict.All(FederationCheck.Check(history), DatabaseCheck.Check(history))
            : FederationCheck.Check(history));
        checks.Add("geo-forced-failover", (history, _) => GeoCheck.Check(history, isSinglePrimary: false));
        checks.Add("known-outcomes", (history, _) => Verdict.All(
            CounterCheck.ExactlyOnce(history), KnownOutcomes.Check(history)));
        checks.Add("leases-and-locks", (history, _) => Verdict.All(
            StoreCheck.Leases(history), StoreCheck.Locks(history), StoreCheck.Reads(history)));
        checks.Add("moves", (history, _) => MoveCheck.Check(history));
        checks.Add("stock", (history, _) => LinearizabilityChecker.Check(history, new StockModel()));
        checks.Add("watch-progress", (history, _) => WatchProgressCheck.Check(history));
        return checks;
    }
}
