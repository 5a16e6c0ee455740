using System.Text.Json;
using Harness.Disasters.Clients;
using Harness.Operations;
using Replication.Testing.Checkers;

namespace Harness.Disasters.Checks;

/// <summary>Checks that the message of each order has its effect once, and not before its time. The ledger checks that
/// the orders are there, and an order commits with its message.</summary>
internal sealed class QueueCheck
{
    public const string Name = "queue";

    private const string Reminders = "reminders/";

    private readonly HashSet<string> _handled = [], _imported = [];

    public Verdict Verdict => Verdict.Valid(_handled.Count == 0
        ? "Not exercised: no order had a message."
        : $"{_handled.Count} messages had their effect once, and none early. Imports brought back "
            + $"{_handled.Intersect(_imported).Count()} of them.");

    /// <summary>Checks one state of the store.</summary>
    /// <param name="rows">A scan of the store.</param>
    /// <param name="awaited">The ids of orders in an earlier state.</param>
    /// <returns>Those whose messages have had no effect yet.</returns>
    public string[] Check(JsonElement[] rows, IEnumerable<string> awaited)
    {
        Dictionary<string, ShopData.Order> orders = new(ShopData.Under<ShopData.Order>(ShopData.Orders, rows));
        ILookup<string, double> effects =
            ShopData.Under<double>(Reminders, rows).ToLookup(each => each.Key.Split('/')[0], each => each.Value);
        foreach (IGrouping<string, double> lateness in effects)
        {
            string? problem = !orders.ContainsKey(lateness.Key) ? "had its effect, but the order does not exist"
                : lateness.Count() > 1 ? $"had its effect {lateness.Count()} times"
                : lateness.First() < 0 ? $"ran {-lateness.First():0.#} ms early"
                : null;
            if (problem is not null)
            {
                throw new ViolationException(Name, $"The message of order {lateness.Key} {problem}.");
            }
        }

        _handled.UnionWith(effects.Select(each => each.Key));

        // The version without seats has no queue.
        return [.. awaited.Where(id => orders.GetValueOrDefault(id)?.Seat is not null && !effects.Contains(id))];
    }

    /// <summary>Notes the facts of the lost writes that an import has brought back.</summary>
    public void NoteImported(IEnumerable<string> facts) => _imported.UnionWith(facts
        .Where(fact => fact.StartsWith(ShopData.Placed, StringComparison.Ordinal))
        .Select(fact => fact[ShopData.Placed.Length..]));
}
