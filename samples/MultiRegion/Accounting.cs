namespace MultiRegion;

/// <summary>Compares the primary's orders with its events, and with what the customers were told.</summary>
/// <param name="Acknowledged">The orders that either region acknowledged.</param>
/// <param name="Orders">The orders on the primary.</param>
/// <param name="Events">The orders that have an event in the primary's log.</param>
/// <param name="Reported">The orders in the failback's report; null once they have been imported.</param>
internal sealed record Accounting(
    HashSet<string> Acknowledged, HashSet<string> Orders, HashSet<string> Events, HashSet<string>? Reported)
{
    /// <summary>Prints the counts and the verdict, and returns whether all is well.</summary>
    public bool Report(TextWriter output)
    {
        string[] lost = [.. Acknowledged.Except(Orders)];
        int present = Acknowledged.Count - lost.Length;
        int missing = lost.Except(Reported ?? []).Count();
        int withoutEvent = Orders.Except(Events).Count();
        int withoutOrder = Events.Except(Orders).Count();
        output.WriteLine("Acknowledged  On the primary  In the report  Missing  Without event  Event without order");
        output.WriteLine($"{Acknowledged.Count,12}{present,16}{lost.Length - missing,15}{missing,9}"
            + $"{withoutEvent,15}{withoutOrder,21}");

        string? failure =
            missing > 0 ? "an acknowledged order is missing."
            : withoutEvent > 0 ? "an order lacks its event."
            : withoutOrder > 0 ? "an event lacks its order."
            : present == 0 ? "no order is on the primary."
            : Reported is not null && lost.Length == 0 ? "no order was lost, so the run did not test the report."
            : null;
        output.WriteLine(failure is null ? "OK: every order and event is accounted for." : $"FAILED: {failure}");
        return failure is null;
    }
}
