using Replication.Groups.Clocks;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class ClockGuardTests
{
    private const long Start = 1_800_000_000_000;
    private const long Day = TimeSpan.MillisecondsPerDay;
    private const long Year = 365 * Day;

    private readonly ClockGuard _guard = new();

    [Theory]
    [InlineData(0)]
    [InlineData(90 * Day)]
    public void The_limit_is_thirty_days_beyond_the_time_that_has_passed(long idle)
    {
        _guard.ObserveLog(Start, At(0));

        Assert.Equal(Start + idle + (30 * Day), _guard.Read(Start + idle + (30 * Day), At(idle)));
        Assert.Equal(Start + idle, _guard.Read(Start + idle + (30 * Day) + 1, At(idle)));
    }

    [Fact]
    public void Neither_waiting_nor_clients_move_the_trusted_time_towards_a_jump()
    {
        _guard.ObserveLog(Start, At(0));
        for (long now = 0; now < 2 * Year; now += Day)
        {
            _guard.Follow(Start + Year + now, At(now));
            _guard.ObserveLog(Start + now + 1000, At(now));
            Assert.Equal(Start + now, _guard.Read(Start + Year + now, At(now)));
        }
    }

    [Fact]
    public void Small_steps_are_followed_and_correcting_a_clock_that_went_back_is_no_jump()
    {
        _guard.ObserveLog(Start, At(0));
        foreach (long wall in (long[])[Start + (20 * Day), Start + (40 * Day), Start - Year, Start + (41 * Day)])
        {
            _guard.Follow(wall, At(0));
            Assert.Equal(wall, _guard.Read(wall, At(0)));
        }

        _guard.Follow(Start + (50 * Day), At(50 * Day));
        Assert.Equal(Start + (50 * Day), _guard.TrustedAt(At(50 * Day)));
    }

    [Fact]
    public void A_node_takes_its_first_trusted_time_from_a_log_whose_clock_was_set()
    {
        _guard.ObserveLog(Day, At(0));
        _guard.Follow(Start + Year, At(0));
        Assert.Equal(Start + Year, _guard.Read(Start + Year, At(0)));

        _guard.ObserveLog(Start, At(0));
        Assert.Equal(Start, _guard.Read(Start + Year, At(0)));
    }

    // The node after the voters is a learner, and the next one is not a member.
    [Theory]
    [InlineData(1, new[] { Year }, null)]
    [InlineData(1, new[] { Year, Year }, Year)]
    [InlineData(1, new[] { Year, 0, Year }, null)]
    [InlineData(3, new[] { Year, 1, 2 }, 1L)]
    [InlineData(3, new[] { Year, Year + ClockGuard.Tolerance }, Year)]
    [InlineData(3, new[] { Year, Year + ClockGuard.Tolerance + 1, 0 }, null)]
    [InlineData(3, new[] { Year, 0, Day, Year }, null)]
    [InlineData(4, new[] { Year, Year, 0, 0 }, null)]
    public void A_time_needs_recent_reports_of_two_members_and_most_voters(int voters, long[] clocks, long? agreed)
    {
        ClockPoll poll = new();
        poll.SetMembers([new Membership(Enumerable.Range(1, voters + 1)
            .Select(id => new RaftMember(new(id), 1, id <= voters ? MemberRole.Voter : MemberRole.Learner)))]);
        for (int i = 0; i < clocks.Length; i++)
        {
            poll.Record(new(i + 1), Start + clocks[i], At(0));
        }

        Assert.Equal(Start + agreed, poll.AgreedAt(At(5000)));
        Assert.Null(poll.AgreedAt(At(5001)));
    }

    private static Instant At(long milliseconds) => new(milliseconds * 1_000_000);
}
