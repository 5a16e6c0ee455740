using Replication.Testing.Checkers.Logs;

namespace Replication.Testing.Checkers;

/// <summary>Checks histories of replicated logs: unique positions, no gap, nothing lost, producers in
/// order.</summary>
/// <remarks>
/// Operations: "append" with the log as key and a unique value, whose completion has the position; "poll" with the log
/// as key, whose completion holds a list of <c>[position, value]</c>; "seek" (or "assign"), after which the client's
/// next poll may start anywhere. Positions of a log have no holes. A client is a producer. Safe to call from several
/// threads.
/// </remarks>
public static class LogCheck
{
    /// <summary>Checks that each position has one value, that polls skip and repeat nothing, and that appends keep
    /// their producer's order. Each acknowledged append must appear once, and no failed one.</summary>
    /// <param name="history">The history.</param>
    /// <returns>The verdict. It is unknown if nothing was both appended and read, or a value is malformed.</returns>
    public static Verdict Contiguity(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        try
        {
            List<Verdict> verdicts =
            [
                .. history.Operations.GroupBy(o => o.Key).Select(g => new LogWalk(g.Key, [.. g]).Check()),
            ];
            return Verdict.All(verdicts);
        }
        catch (FormatException e)
        {
            return Verdict.Unknown(e.Message);
        }
    }
}
