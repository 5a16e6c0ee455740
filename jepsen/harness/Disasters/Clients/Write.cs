using Replication;

namespace Harness.Disasters.Clients;

/// <summary>A customer's write.</summary>
/// <param name="Fact">What the data shows if it took effect, as <see cref="ShopData"/> names it.</param>
/// <param name="Region">The region that got the request.</param>
/// <param name="IsGeo">Whether it asked for <c>GeoAcked</c>.</param>
/// <param name="Began">When it was sent.</param>
/// <param name="Ended">When its response came.</param>
/// <param name="Outcome">What the response means.</param>
/// <param name="Detail">The response's body, or why there was none.</param>
internal sealed record Write(
    string Fact, string Region, bool IsGeo, DateTimeOffset Began, DateTimeOffset Ended, WriteOutcome Outcome,
    string Detail)
{
    public bool IsAcknowledged => Outcome == WriteOutcome.Committed;

    public bool IsOrder => Fact.StartsWith(ShopData.Placed, StringComparison.Ordinal);

    public override string ToString() =>
        $"{Fact}{(IsGeo ? " (GeoAcked)" : "")} in {Region} from {Began:HH:mm:ss.fff} to {Ended:HH:mm:ss.fff}";
}
