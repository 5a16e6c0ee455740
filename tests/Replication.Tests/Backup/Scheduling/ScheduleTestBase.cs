using Microsoft.Extensions.Logging.Abstractions;
using Replication.Backup;
using Replication.Backup.Scheduling;
using Replication.Encryption;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>Steps the production scheduler over a real node, on a clock that the test sets.</summary>
public abstract class ScheduleTestBase : BackupTestBase
{
    private readonly InMemoryFileSystem _recoverable = new();
    private KeyFile? _realKeys;

    protected DateTimeOffset Now { get; set; } = new(2025, 1, 6, 0, 10, 0, TimeSpan.Zero);

    protected BackupScheduleOptions Options { get; } = new() { Groups = "kv,log" };

    private protected MemoryStorage Storage { get; } = new();

    private protected NodeKeys? Keys { get; set; }

    /// <summary>Gets the groups whose exports break off on <see cref="BackupTestBase.Source"/>.</summary>
    private protected HashSet<string> Down { get; } = [];

    private protected BackupScheduler Schedule(
        ReplicaHost? host = null, IBackupStorage? storage = null, IFileSystem? disk = null) => new(
        new FaultyNode((host ?? Source).NodeFor(Options), Keys, host is null ? Down : []), storage ?? Storage, Options,
        new Clock(this), NullLogger.Instance)
        {
            Losses = new(disk ?? new InMemoryFileSystem(), "memory"),
        };

    protected Task PassGateAsync() => Wait.UntilAsync(() => Source.Placement.View.Placement.HasRecord
        && Source.NodeFor(Options).History.Groups.Values.All(group => group.Name == "machine" || group.History != 0));

    /// <summary>Gives the schedule a key file, and returns what replaces it with a stray one or puts it back.</summary>
    protected async Task<Action<bool>> EncryptAsync()
    {
        _realKeys = KeyFile.Create(Path.Combine(Folder, "real"));
        (KeyFile stray, KeyFile used) = (KeyFile.Create(Path.Combine(Folder, "stray")), new(Path.Combine(Folder, "k")));
        WrappedKey dataKey = await _realKeys.WrapAsync(new byte[32]);
        Keys = new(used, () => dataKey);
        Replace(isStray: false);
        return Replace;

        void Replace(bool isStray) => File.Copy((isStray ? stray : _realKeys).Path, used.Path, overwrite: true);
    }

    protected Task<ClusterRestorePlan> PlanAsync(params string[] groups) => BackupArchive.PlanRestoreAsync(
        Storage.Connect(), TestCluster.ClusterId,
        new() { Members = [TestCluster.Member(1)], Groups = groups, KeyWrapper = _realKeys });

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
            Storage.Connect(), disk, TestCluster.ClusterId, TestCluster.Member(1),
            new() { Backup = backup, KeyWrapper = _realKeys, PlainDirectory = true });
        return disk;
    }

    protected async Task StartRecoverableAsync()
    {
        DataDirectory.Initialize(_recoverable, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        Source = await StartAsync(_recoverable);
    }

    /// <summary>Starts a later epoch of the same lineage, and leaves the old node running.</summary>
    protected async Task<ReplicaHost> RecoverCopyAsync(InMemoryFileSystem? disk = null)
    {
        InMemoryFileSystem copy = (disk ?? _recoverable).CrashClone();
        QuorumRecovery.Execute(copy, TestCluster.ClusterId, "test", "kv", "log", "machine");
        ReplicaHost host = await StartAsync(copy);
        await host.KeyValueStore("kv").PutAsync("k", "recovered");
        return host;
    }

    private sealed class Clock(ScheduleTestBase test) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => test.Now;
    }
}
