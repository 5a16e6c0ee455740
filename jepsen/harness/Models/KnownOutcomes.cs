using Harness.Workloads;
using Replication.Testing.Checkers;

namespace Harness.Models;

/// <summary>Checks that only its deadline leaves an increment with an unknown outcome.</summary>
internal static class KnownOutcomes
{
    private static readonly TimeSpan EarliestDeadline = WorkloadClient.CallTimeout * 0.8;

    public static Verdict Check(History history) => GivenUp(history).FirstOrDefault() is { } early
        ? Verdict.Invalid($"{early} ended with an unknown outcome before its deadline: {early.Completion!.Error}.")
        : Verdict.Valid("No increment ended with an unknown outcome before its deadline.");

    /// <summary>Finds the increments that ended as unknown although they had time left.</summary>
    /// <remarks>A resend needs a recent log position, so only clients that have just had a response count.</remarks>
    private static IEnumerable<Operation> GivenUp(History history) =>
        from process in history.Operations.GroupBy(operation => operation.Process)
        from pair in process.Zip(process.Skip(1))
        where pair is ({ Outcome: HistoryEventType.Ok }, { F: "increment", Outcome: HistoryEventType.Info })
        where pair.Second.Completion?.Time - pair.First.Invocation.Time < EarliestDeadline.TotalNanoseconds
        select pair.Second;
}
