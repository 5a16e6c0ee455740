using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Scheduling;
using Replication.Encryption;

namespace Replication.Tests.Backup.Scheduling;

public sealed class FailedSurveyTests : ScheduleTestBase
{
    private const string Outage = "A partition is down.";

    [Fact]
    public async Task An_unavailable_partition_fails_the_schedule_only_once_a_backup_is_due()
    {
        FakeTimeProvider clock = new(Now);
        await RunAsync(intervals: 1);
        BackupScheduler scheduler =
            new(new FailingSurvey(Source.NodeFor(Options)), Storage, Options, clock, NullLogger.Instance);

        await scheduler.StepAsync(isLeader: true, default);
        Assert.Null(scheduler.Status.Error);

        clock.Advance(Options.Interval);
        await scheduler.StepAsync(isLeader: true, default);
        Assert.Equal(Outage, scheduler.Status.Error);
    }

    private sealed class FailingSurvey(IScheduledNode inner) : IScheduledNode
    {
        public IBackupSource Source => inner.Source;

        public IKeyWrapper? Keys => inner.Keys;

        public bool IsLeader => inner.IsLeader;

        public ClusterHistory History => inner.History;

        public Task<bool> SurveyAsync(bool isLeader, CancellationToken cancellationToken) =>
            throw new BackupException(BackupError.Unavailable, Outage);

        public Task CatchUpAsync(CancellationToken cancellationToken) => inner.CatchUpAsync(cancellationToken);
    }
}
