using Replication.Kv.History;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Workloads;

/// <summary>What the checkers say about what the clients of a run saw.</summary>
internal static class HistoryVerdicts
{
    /// <summary>Checks with every checker that the operations are made for, the quickest first.</summary>
    /// <param name="records">The operations.</param>
    /// <param name="groups">How many groups they go to.</param>
    /// <returns>The verdicts, each with the name of what was checked.</returns>
    public static IEnumerable<(string Rule, Verdict Verdict)> Of(IReadOnlyList<OperationRecord> records, int groups)
    {
        // After a recovery, a read's version is no log index. Only the checks of its value apply then.
        OperationRecord[] indexed =
        [
            .. records.Where(record => record.Version < StoreHead.RevisionVersionBase
                && record.Scanned.All(item => item.Version < StoreHead.RevisionVersionBase)),
        ];
        yield return ("linearizability-by-version", VersionOrderCheck.Check(indexed, groups) is { } wrong
            ? Verdict.Invalid(wrong) : Verdict.Valid("Reads saw the versions that they must."));
        yield return ("strict-serializability",
            TransactionCheck.ListAppend(HistoryForms.Transactions(records)).Verdict);
        yield return ("exactly-once", CounterCheck.ExactlyOnce(HistoryForms.Counter(records)));
        yield return ("linearizability",
            LinearizabilityChecker.Check(HistoryForms.Registers(records), LinearizabilityModels.CasRegister));
    }
}
