using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>When the log's writer stays awake, and for how long.</summary>
public sealed class BusyPollTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly BusyPoll _poll;
    private int _yieldMicroseconds = 100;
    private int _workComesAfter = int.MaxValue;
    private int _yields;

    public BusyPollTests() => _poll = new BusyPoll(new MonotonicClock(_time), () => _yields >= _workComesAfter, Yield);

    [Theory]
    [InlineData(799, 2048, 8)]
    [InlineData(800, 2048, 0)]
    [InlineData(0, 2049, 0)]
    public void Only_behind_little_work_that_came_soon_is_the_next_awaited(int afterMicroseconds, int bytes, int yields)
    {
        Assert.Equal(0, Work(bytes: 1));
        _time.Advance(TimeSpan.FromMicroseconds(afterMicroseconds));

        Assert.Equal(yields, Work(bytes));
    }

    [Fact]
    public void It_ends_when_work_comes_and_is_not_repeated_after_it_was_in_vain()
    {
        Work(bytes: 1);
        _workComesAfter = 3;
        Assert.Equal(3, Work(bytes: 1));

        _workComesAfter = int.MaxValue;
        Assert.Equal(8, Work(bytes: 1));
        Assert.Equal(0, Work(bytes: 1));
    }

    [Fact]
    public void It_pauses_where_others_keep_the_processor()
    {
        _yieldMicroseconds = 8000;

        int[] yields = [.. Enumerable.Range(0, 8).Select(_ => Work(bytes: 1))];
        _time.Advance(TimeSpan.FromMilliseconds(150));

        Assert.Equal([0, 1, 0, 1, 0, 0, 0, 0], yields);
        Assert.Equal([0, 1], new[] { Work(bytes: 1), Work(bytes: 1) });
    }

    [Fact]
    public void It_ends_on_a_clock_that_stands_still()
    {
        (_yieldMicroseconds, _workComesAfter) = (0, 2 * BusyPoll.LooksMax);
        Work(bytes: 1);

        Assert.Equal(BusyPoll.LooksMax, Work(bytes: 1));
    }

    private int Work(int bytes)
    {
        _yields = 0;
        _poll.Begin();
        _poll.End(bytes);
        Assert.False(_poll.IsLooking);
        return _yields;
    }

    private void Yield()
    {
        Assert.True(_poll.IsLooking);
        _yields++;
        _time.Advance(TimeSpan.FromMicroseconds(_yieldMicroseconds));
    }
}
