using Replication.Testing.Checkers.Sessions;
using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks locks that can expire: fencing tokens, exclusion within the TTL, and fenced writes.</summary>
internal static class LockRules
{
    public static Verdict Check(History history)
    {
        Operation[] acquires = [.. history.Ok("acquire")];
        int handovers = acquires.Length - acquires.DistinctBy(acquire => acquire.Key).Count();
        int refused = history.Ok("fenced").Count(write => !write.Result.AsBoolean());
        return Fencing(history).Concat(Exclusion(history)).FirstOrDefault()
            ?? (handovers == 0 ? Verdict.Unknown("No lock was acquired twice.")
                : Verdict.Valid($"Fencing tokens rose in {handovers} handovers; {refused} writes were fenced off."));
    }

    private static long Token(Operation call) => (call.F == "acquire" ? call.Result : call.Argument).AsNumber();

    private static IEnumerable<Verdict> Fencing(History history)
    {
        Dictionary<HistoryValue, Operation> newest = [];
        foreach ((Operation call, bool isInvocation) in EventOrder.Of(history))
        {
            if (!call.IsOk() || !(call.F == "acquire" || (call.F == "fenced" && call.Result.AsBoolean())))
            {
                continue;
            }

            if (newest.TryGetValue(call.Key, out Operation? holder) && Token(call) < Token(holder))
            {
                if (isInvocation)
                {
                    yield return Violation(
                        call.F == "acquire" ? "A fencing token fell." : "A former holder's write succeeded.",
                        holder, call);
                }
            }
            else if (!isInvocation)
            {
                newest[call.Key] = call;
            }
        }
    }

    private static IEnumerable<Verdict> Exclusion(History history)
    {
        ILookup<(HistoryValue, long), Operation> releases =
            history.Operations.Where(call => call.F == "release").ToLookup(call => (call.Key, Token(call)));
        foreach (IGrouping<HistoryValue, Operation> holders in history.Ok("acquire").GroupBy(acquire => acquire.Key))
        {
            Operation[] ordered = [.. holders.OrderBy(Token)];
            foreach ((Operation holder, Operation next) in ordered.Zip(ordered.Skip(1)))
            {
                if (Token(holder) == Token(next))
                {
                    yield return Violation("Two holders got the same fencing token.", holder, next);
                }
                else if (next.End() < holder.Start() + holder.Argument.AsNumber()
                    && releases[(holder.Key, Token(holder))].All(next.Precedes))
                {
                    yield return Violation("A lock was acquired before its release or expiry.", holder, next);
                }
            }
        }
    }
}
