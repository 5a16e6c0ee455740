using Replication.Testing.Checkers.Sessions;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Rewrites a store's history as one register per key, without revisions.</summary>
internal static class RegisterProjection
{
    /// <summary>Keeps the committed writes and the reads served at one level.</summary>
    public static History Of(History history, ChangeLog log, ReadLevel level)
    {
        // An expiry is a write that no client made, so keys that ever had a lease are left out.
        string[] keys = [.. log.Keys.Except(log.Changes.Where(put => put.Lease != 0).Select(put => put.Key))];
        HashSet<(string, HistoryValue)> committed =
            [.. log.Changes.Where(change => !change.Value.IsNull).Select(put => (put.Key, put.Value))];
        List<HistoryEvent> events = [];
        foreach ((Operation operation, bool isInvocation) in EventOrder.Of(history))
        {
            IEnumerable<(string Key, HistoryValue Value)> accesses = operation.F switch
            {
                "txn" when operation.Writes().Any(write => committed.Contains((write.Key, write.Value))) =>
                    operation.Writes().IntersectBy(keys, write => write.Key).Select(write => (write.Key, write.Value)),
                "read" when operation.IsOk() && new StoreRead(operation) is var read && read.Level == level =>
                    keys.Where(operation.Covers).Select(key => (key, Array.Find(read.Items, i => i.Key == key).Value)),
                _ => [],
            };
            foreach ((int place, (string key, HistoryValue value)) in accesses.Index())
            {
                events.Add(new HistoryEvent
                {
                    Index = events.Count,
                    Type = isInvocation ? HistoryEventType.Invoke : operation.Outcome,
                    Process = (operation.InvocationIndex * keys.Length) + place,
                    F = operation.F == "txn" ? "write" : "read",
                    Key = HistoryValue.FromText(key),
                    Value = isInvocation && operation.F == "read" ? default : value,
                });
            }
        }

        return History.FromEvents(events);
    }
}
