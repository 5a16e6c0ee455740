using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>What an executor takes for a stall of its own, and when it wants a turn to find out.</summary>
public sealed class StallWatchTests
{
    private StallWatch _watch = new() { Tolerance = TimeSpan.FromMilliseconds(50) };

    [Theory]
    [InlineData(10, 0)]
    [InlineData(150, 0)]
    [InlineData(151, 51)]
    [InlineData(900, 800)]
    public void A_turn_that_comes_more_than_a_heartbeat_late_ends_a_stall(int turnAt, int stall)
    {
        _watch.TurnEnded(At(0), At(100));

        Assert.Equal(stall, _watch.TurnBegins(At(turnAt), hasItems: false).TotalMilliseconds);
    }

    [Fact]
    public void However_long_the_start_took_it_is_none() =>
        Assert.Equal(TimeSpan.Zero, _watch.TurnBegins(At(9_000), hasItems: true));

    [Fact]
    public void Work_that_is_left_is_due_from_its_turn_on()
    {
        _watch.TurnEnded(At(9_000), nextDeadline: default);

        Assert.Equal(TimeSpan.Zero, _watch.TurnBegins(At(9_001), hasItems: false));
    }

    [Theory]
    [InlineData(999, 200, false)]
    [InlineData(1, 201, true)]
    [InlineData(1_000, 60, true)]
    public void The_groups_are_told_again_of_a_longer_one_or_after_a_second(int at, int stall, bool isTold)
    {
        Assert.True(_watch.TryTell(At(0), TimeSpan.FromMilliseconds(200)));

        Assert.Equal(isTold, _watch.TryTell(At(at), TimeSpan.FromMilliseconds(stall)));
    }

    [Fact]
    public void It_looks_once_after_the_last_thing_that_came()
    {
        _watch.TurnBegins(At(0), hasItems: true);
        _watch.TurnBegins(At(50), hasItems: true);
        _watch.TurnBegins(At(100), hasItems: false);
        Assert.Equal(At(150), _watch.LookAt);

        _watch.TurnBegins(At(150), hasItems: false);
        Assert.Equal(Instant.Never, _watch.LookAt);
    }

    private static Instant At(int milliseconds) => new(milliseconds * 1_000_000L);
}
