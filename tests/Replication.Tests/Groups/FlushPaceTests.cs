using Replication.Groups.Persistence;

namespace Replication.Tests.Groups;

public class FlushPaceTests
{
    [Fact]
    public void A_disk_is_slow_when_all_its_flushes_are()
    {
        FlushPace pace = default;
        Add(ref pace, 20, 2);
        Assert.True(pace.IsSlow);

        Add(ref pace, 1, 0.3);
        Assert.False(pace.IsSlow);
    }

    [Fact]
    public void A_few_slow_flushes_among_quick_ones_tell_nothing()
    {
        FlushPace pace = default;
        for (int i = 0; i < 20; i++)
        {
            Add(ref pace, 1, 0.3);
            Add(ref pace, 3, 3);
            Assert.False(pace.IsSlow);
        }
    }

    private static void Add(ref FlushPace pace, int count, double milliseconds)
    {
        for (int i = 0; i < count; i++)
        {
            pace.Add(TimeSpan.FromMilliseconds(milliseconds));
        }
    }
}
