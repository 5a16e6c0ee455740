using KvProcesses.Workloads;

namespace Replication.Benchmarks.Tests;

public sealed class StealTimeTests
{
    [Fact]
    public void The_share_is_that_of_the_time_between_two_readings_and_guests_do_not_count_twice()
    {
        StealTime earlier = StealTime.Parse("cpu  100 0 50 800 10 0 20 900 7 0");
        StealTime later = StealTime.Parse("cpu  140 1 60 815 12 3 24 925 37 1");

        Assert.Equal(0.25, later.ShareSince(earlier));
        Assert.Null(later.ShareSince(later));
    }
}
