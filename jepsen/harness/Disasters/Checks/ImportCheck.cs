using Harness.Disasters.Clients;
using Harness.Operations;
using Replication.Testing.Checkers;

namespace Harness.Disasters.Checks;

/// <summary>What the primary has after an import, once the relay and the consumer have passed it.</summary>
/// <param name="Facts">The facts in its stores.</param>
/// <param name="Orders">The orders, by id.</param>
/// <param name="Events">The events in its log, with any repetitions.</param>
/// <param name="Receipts">The number of receipts, by order.</param>
internal sealed record ShopState(
    IReadOnlySet<string> Facts,
    IReadOnlyDictionary<string, ShopData.Order> Orders,
    IReadOnlyList<string> Events,
    IReadOnlyDictionary<string, int> Receipts);

/// <summary>Checks that an import brings each lost write back with one event and one receipt, unless a later order has
/// its seat or coupon. The check finds such conflicts itself, and the import must then list the order.</summary>
internal sealed class ImportCheck
{
    public const string Name = "import";

    private int _imports, _writes, _orders, _conflicts;

    public Verdict Verdict => Verdict.Valid(_orders == 0
        ? $"Not exercised: {_imports} imports brought back no order."
        : $"{_imports} imports brought back {_writes} writes. Each of their {_orders} orders has one event and one "
            + "receipt. " + (_conflicts == 0
                ? "Conflicts were not exercised."
                : $"{_conflicts} orders conflicted with later ones, and were listed."));

    /// <param name="lost">The facts of the acknowledged writes that the failover lost.</param>
    /// <param name="reported">The orders in the failback's report, by id.</param>
    /// <param name="undecided">The ids of the orders that the import listed for a decision.</param>
    /// <param name="state">The primary afterwards.</param>
    public void Check(
        IEnumerable<string> lost, IReadOnlyDictionary<string, ShopData.Order> reported, IReadOnlySet<string> undecided,
        ShopState state)
    {
        _imports++;
        ILookup<string, string> events = state.Events.ToLookup(fact => fact);
        foreach (string fact in lost)
        {
            string id = fact[(fact.IndexOf('/', StringComparison.Ordinal) + 1)..];
            bool isBack = state.Facts.Contains(fact);
            bool isOrder = fact.StartsWith(ShopData.Placed, StringComparison.Ordinal);
            (int delivered, int receipts) = (events[fact].Count(), state.Receipts.GetValueOrDefault(id));
            string? problem =
                !isBack && !(reported.TryGetValue(id, out var order) && HasRival(id, order, state))
                    ? "is still missing, although no later write conflicts with it"
                : !isBack && !undecided.Contains(id) ? "conflicts with a later order, but the import does not list it"
                : ShopData.HasEvent(fact) && delivered != (isBack ? 1 : 0)
                    ? $"is {(isBack ? "back" : "missing")}, and has {delivered} events"
                : isOrder && (receipts > 1 || (isBack && receipts == 0)) ? $"has {receipts} receipts"
                : null;
            if (problem is not null)
            {
                throw new ViolationException(Name, $"After the import, the lost write {fact} {problem}.");
            }

            _writes += isBack ? 1 : 0;
            _orders += isBack && isOrder ? 1 : 0;
            _conflicts += !isBack && isOrder ? 1 : 0;
        }
    }

    private static bool HasRival(string id, ShopData.Order order, ShopState state) => state.Orders.Any(
        other => other.Key != id && ((order.Seat is not null && other.Value.Seat == order.Seat)
            || (order.Coupon is not null && other.Value.Coupon == order.Coupon)));
}
