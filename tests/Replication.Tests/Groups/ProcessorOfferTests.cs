using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>When a thread gives its processor away.</summary>
public sealed class ProcessorOfferTests
{
    [Theory]
    [InlineData(1, 0, 2)]
    [InlineData(3, 149, 1)]
    [InlineData(3, 150, 2)]
    [InlineData(60_000, 1000, 2)]
    public void After_a_long_wait_no_offer_is_made_for_a_while(int waitMs, int laterMs, int expected)
    {
        FakeTimeProvider time = new();
        int yields = 0;
        ProcessorOffer offer = new(new MonotonicClock(time), () =>
        {
            yields++;
            time.Advance(TimeSpan.FromMilliseconds(waitMs));
        });

        offer.Make();
        time.Advance(TimeSpan.FromMilliseconds(laterMs));
        offer.Make();

        Assert.Equal(expected, yields);
    }
}
