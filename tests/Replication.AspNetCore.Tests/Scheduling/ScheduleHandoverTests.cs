using Microsoft.AspNetCore.Builder;
using Replication.AspNetCore.Tests.Standby;

namespace Replication.AspNetCore.Tests.Scheduling;

[Trait("Size", "Large")]
public sealed class ScheduleHandoverTests : Regions
{
    [Fact]
    public async Task A_switchover_repeats_only_the_interrupted_occurrence()
    {
        Program = node => node.Services.AddScheduledJob<Job>(null, "tick", "@every_second");
        (_, WebApplication west) = await StartBothAsync();
        await UntilAsync(() => Seen.Count == 2);
        string[] before = [.. Seen];

        await StandbyOf(west).SwitchoverAsync();

        await UntilAsync(() => Seen.Count >= 4);
        string[] after = [.. Seen.Skip(2).Take(2)];
        Assert.Equal([East, East, West, West], before.Concat(after).Select(line => line[..4]));
        Assert.Equal(before[1][4..], after[0][4..]);
        Assert.True(string.CompareOrdinal(after[1], after[0]) > 0);
    }

    private sealed class Job(Region region) : IScheduledJob
    {
        public Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken)
        {
            region.Note($"{scheduledAt:O}");
            return region.Seen.Count == 2 ? Task.Delay(Timeout.Infinite, cancellationToken) : Task.CompletedTask;
        }
    }
}
