using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>When a thread gives its processor away.</summary>
public sealed class ProcessorOfferTests
{
    [Theory]
    [InlineData(new[] { 1, 1 }, 0, true)]
    [InlineData(new[] { 8 }, 0, true)]
    [InlineData(new[] { 8, 0, 0, 0, 8 }, 0, true)]
    [InlineData(new[] { 8, 0, 0, 8 }, 149, false)]
    [InlineData(new[] { 8, 8 }, 149, false)]
    [InlineData(new[] { 8, 8 }, 150, true)]
    [InlineData(new[] { 3, 3 }, 0, true)]
    [InlineData(new[] { 3, 3, 3 }, 46, false)]
    [InlineData(new[] { 3, 3, 3 }, 47, true)]
    [InlineData(new[] { 3, 60_000 }, 750, true)]
    public void After_long_waits_that_follow_each_other_no_offer_is_made_for_a_while(
        int[] waitsMs, int laterMs, bool isMade)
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

    [Fact]
    public void Where_every_offer_takes_long_they_take_a_fiftieth_of_the_time()
    {
        FakeTimeProvider time = new();
        MonotonicClock clock = new(time);
        int waitedMs = 0;
        ProcessorOffer offer = new(clock, () =>
        {
            waitedMs += 3;
            time.Advance(TimeSpan.FromMilliseconds(3));
        });

        for (var end = clock.Now + TimeSpan.FromSeconds(60); clock.Now < end;)
        {
            offer.Make();
            time.Advance(TimeSpan.FromMilliseconds(1));
        }

        Assert.InRange(waitedMs, 1200, 1215);
    }
}
