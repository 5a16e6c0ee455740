using Microsoft.Extensions.Logging.Abstractions;
using Replication.Backup;
using Replication.Backup.Scheduling;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Tests.Hosting;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>Steps the production scheduler over a real node, on a clock that the test sets.</summary>
public abstract class ScheduleTestBase : BackupTestBase
{
    protected DateTimeOffset Now { get; set; } = new(2025, 1, 6, 0, 10, 0, TimeSpan.Zero);

    protected BackupScheduleOptions Options { get; } = new() { Groups = "kv,log" };

    private protected MemoryStorage Storage { get; } = new();

    private protected BackupScheduler Schedule(ReplicaHost? host = null, IBackupStorage? storage = null) => new(
        (host ?? Source).NodeFor(Options), storage ?? Storage, Options, new Clock(this), NullLogger.Instance);

    /// <summary>Lets a newly started leader take one step, and then lets an interval pass.</summary>
    /// <returns>The step's error.</returns>
    protected async Task<string?> TickAsync(ReplicaHost? host = null, IBackupStorage? storage = null)
    {
        BackupScheduler scheduler = Schedule(host, storage);
        await scheduler.StepAsync(isLeader: true, default);
        Now += Options.Interval;
        return scheduler.Status.Error;
    }

    protected async Task RunAsync(int intervals, ReplicaHost? host = null)
    {
        for (int i = 0; i < intervals; i++)
        {
            Assert.Null(await TickAsync(host));
        }
    }

    protected async Task<InMemoryFileSystem> RestoreDiskAsync(int? backup = null)
    {
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(
            Storage.Connect(), disk, HostCluster.ClusterId, HostCluster.Member(1), new() { Backup = backup });
        return disk;
    }

    private sealed class Clock(ScheduleTestBase test) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => test.Now;
    }
}
