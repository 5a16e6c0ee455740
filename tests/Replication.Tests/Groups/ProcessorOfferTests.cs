using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>When a thread gives its processor away.</summary>
public sealed class ProcessorOfferTests
{
    [Theory]
    [InlineData(new[] { 1, 1 }, 0, true)]
    [InlineData(new[] { 3 }, 0, true)]
    [InlineData(new[] { 3, 0, 0, 0, 3 }, 0, true)]
    [InlineData(new[] { 3, 0, 0, 3 }, 149, false)]
    [InlineData(new[] { 3, 3 }, 149, false)]
    [InlineData(new[] { 3, 3 }, 150, true)]
    [InlineData(new[] { 3, 60_000 }, 1000, true)]
    public void After_two_long_waits_among_four_no_offer_is_made_for_a_while(int[] waitsMs, int laterMs, bool isMade)
    {
        FakeTimeProvider time = new();
        int yields = 0;
        ProcessorOffer offer = new(
            new MonotonicClock(time),
            () => time.Advance(TimeSpan.FromMilliseconds(waitsMs.ElementAtOrDefault(yields++))));

        Array.ForEach(waitsMs, _ => offer.Make());
        time.Advance(TimeSpan.FromMilliseconds(laterMs));
        offer.Make();

        Assert.Equal(waitsMs.Length + (isMade ? 1 : 0), yields);
    }
}
