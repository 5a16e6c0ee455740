using Replication.Backup;
using Replication.Backup.Scheduling;
using Replication.Hosting;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>Three schedulers take turns on one real node. The seed decides the writes and the faults.</summary>
[Trait("Size", "Large")]
public sealed class BackupMonthTests(ITestOutputHelper output) : ScheduleTestBase
{
    private readonly SortedDictionary<string, string> _keys = new(StringComparer.Ordinal);
    private readonly List<string> _records = [];
    private readonly Dictionary<int, (string[] Keys, string[] Records)> _expected = [];
    private readonly SortedDictionary<string, int> _counts = [];
    private readonly BackupScheduler?[] _nodes = new BackupScheduler?[3];
    private readonly Dictionary<string, int> _lastCopies = [];
    private InMemoryFileSystem _disk = new();
    private ReplicaHost? _drill;
    private int _drillBegan;

    // Set BACKUP_MONTHS to run more seeds.
    public static TheoryData<int> Seeds =>
        [.. Enumerable.Range(1, int.TryParse(Environment.GetEnvironmentVariable("BACKUP_MONTHS"), out int n) ? n : 1)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task A_month_of_faults_and_mistakes_leaves_only_backups_that_restore_exactly(int seed)
    {
        Random random = new(seed);
        (Options.Interval, Options.Keep) = (TimeSpan.FromHours(6), "2d,weekly=3");
        DataDirectory.Initialize(_disk, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        Source = await StartAsync(_disk);
        await PassGateAsync();
        Action<bool> replaceKey = await EncryptAsync();
        (int outageEnd, int wrongKeyEnd, int downEnd) = (0, 0, 0);
        for (int hour = 3; hour <= 30 * 24; hour += 3)
        {
            await WriteAsync(random);
            Now += TimeSpan.FromHours(3) + TimeSpan.FromDays(hour switch { 300 => 400, 312 => -400, _ => 0 });
            outageEnd = hour % 171 == 0 ? hour + random.Next(3, 30) : outageEnd;
            wrongKeyEnd = hour % 264 == 0 ? hour + random.Next(9, 24) : wrongKeyEnd;

            // A store stays down for longer than the rules keep backups, and through both rounds of restores.
            if (hour is 285 or 645)
            {
                Down.Add(hour == 285 ? "log" : "kv");
                downEnd = hour + random.Next(78, 90);
            }

            Down.RemoveWhere(_ => hour >= downEnd);
            replaceKey(hour < wrongKeyEnd);
            await (hour < wrongKeyEnd ? StepWithWrongKeyAsync() : StepAsync(random, isOutage: hour < outageEnd));
            await (hour % 330 is >= 90 and < 108 ? DrillAsync(starts: hour % 330 == 90) : Task.CompletedTask);
            await CheckAsync(restores: hour % 360 == 0);
        }

        output.WriteLine(string.Join(", ", _counts));
        Assert.All(
            ["kill", "outage", "lost reply", "delete", "restore", "drill", "wrong key", "partial"],
            name => Assert.Contains(name, _counts.Keys));
        Assert.InRange(_expected.Count, 80, 130);
    }

    private void Count(string name) => _counts[name] = _counts.GetValueOrDefault(name) + 1;

    private async Task WriteAsync(Random random)
    {
        (string put, string deleted, string value) = ($"k{random.Next(30)}", $"k{random.Next(30)}", $"{random.Next()}");
        _keys.Remove(deleted);
        _records.Add(_keys[put] = value);
        await Store.DeleteAsync(deleted);
        long revision = (await Store.PutAsync(put, value)).Revision;
        await Source.ReplicatedLog("log").AppendAsync(TestCluster.Bytes(value));
        if (random.Next(25) == 0)
        {
            await Store.CompactAsync(revision);
        }
    }

    // A fault strikes at one of the step's changes to the storage. After a kill, no cleanup reaches the storage.
    private async Task StepAsync(Random random, bool isOutage)
    {
        string fault = random.Next(7) switch { 0 or 1 => "kill", 2 => "lost reply", 3 => "bad write", _ => "" };
        (int leader, int left, bool isHit) = (random.Next(3), random.Next(random.Next(2) == 0 ? 4 : 12), false);
        Storage.FailOn(_ => isOutage || (isHit && fault == "kill"));
        Storage.After = call =>
        {
            if (call.Split(' ') is not [("create" or "delete") and var verb, var name])
            {
                return;
            }

            Count(verb);
            if (verb == "create" && name.Split('-', '.') is [_, var number, "manifest", _])
            {
                _expected[int.Parse(number, null)] =
                    ([.. _keys.Select(key => $"{key.Key}={key.Value}")], [.. _records]);
            }

            if (left-- == 0 && fault.Length > 0 && (fault != "bad write" || (verb, name[^4..]) is ("create", "data")))
            {
                isHit = true;
                Storage.Files[name] = fault == "bad write" ? [1, 2, 3] : throw MemoryStorage.Outage;
            }
        };
        BackupScheduler scheduler = _nodes[leader] ??= Schedule();
        await scheduler.StepAsync(isLeader: true, default);
        Count(isOutage ? "outage" : isHit ? fault : "clean");
        if (!isOutage && !isHit)
        {
            await CheckCleanStepAsync(scheduler.Status);
        }
        else if (isHit && fault == "kill")
        {
            Array.Clear(_nodes);
            _disk = _disk.CrashClone();
            await Source.DisposeAsync();
            Source = await StartAsync(_disk);
            await PassGateAsync();
        }
    }

    private async Task CheckCleanStepAsync(BackupScheduleStatus status)
    {
        IReadOnlyList<ListedBackup> all = await BackupArchive.ListAsync(Storage.Connect());
        ListedBackup last = all.Last(backup => backup.IsOwner);
        Assert.True(Now - last.Info!.CreatedAt < Options.Interval, $"No backup in this interval: {status}");
        Assert.False(status.IsSeparateLineage);
        Assert.Subset(Down, last.Info.MissingGroups.ToHashSet());
        if (last.State == BackupState.Partial)
        {
            Count("partial");
            Assert.NotNull(status.Error);
            Assert.NotEqual(last.Number, status.LastBackup);
        }
        else
        {
            Assert.Null(status.Error);
            Assert.True(status.Age < Options.Interval, $"{status}");
        }
    }

    // Stricter rules give the node something to prune. It steps once before the next backup is due, and once now.
    private async Task StepWithWrongKeyAsync()
    {
        string[] files = [.. Storage.Files.Keys.Order()];
        (string keep, Options.Keep) = (Options.Keep, "1");
        BackupScheduler scheduler = Schedule(storage: Storage.Connect());
        Options.Keep = keep;
        ListedBackup last = (await BackupArchive.ListAsync(Storage.Connect())).Last(backup => backup.IsOwner);
        foreach (DateTimeOffset time in new[] { last.Info!.CreatedAt, Now })
        {
            Now = time;
            await scheduler.StepAsync(isLeader: true, default);
            Assert.Equal(files, Storage.Files.Keys.Order());
            Assert.Matches("key file", scheduler.Status.Error);
        }

        Count("wrong key");
    }

    // A trial restore runs with production's cluster id and location, and keeps only one backup.
    private async Task DrillAsync(bool starts)
    {
        int[] owned = await ListOwnedAsync();
        if (starts)
        {
            _drill = await StartAsync(await RestoreDiskAsync(owned[^1]));
            _drillBegan = owned[^1];
        }

        await _drill!.KeyValueStore("kv").PutAsync("drill", "test data");
        (string keep, Options.Keep) = (Options.Keep, "1");
        BackupScheduler scheduler = Schedule(_drill, Storage.Connect());
        Options.Keep = keep;
        await scheduler.StepAsync(isLeader: true, default);
        Assert.Equal((null, true), (scheduler.Status.Error, scheduler.Status.IsSeparateLineage));
        Assert.Equal(owned, await ListOwnedAsync());

        ClusterRestorePlan plan = await PlanAsync();
        Assert.Equal(owned[^1] > _drillBegan ? owned[^1] : scheduler.Status.LastBackup, plan.Backup);
        Assert.Matches("also has lineage", string.Concat(plan.Warnings));
        Count("drill");

        async Task<int[]> ListOwnedAsync() =>
            [.. (await BackupArchive.ListAsync(Storage.Connect())).Where(b => b.IsOwner).Select(b => b.Number)];
    }

    private async Task CheckAsync(bool restores)
    {
        IReadOnlyList<ListedBackup> all = await BackupArchive.ListAsync(Storage.Connect());
        Assert.All(all, backup => Assert.Null(backup.Problem));
        Assert.InRange(all.Count, 0, 60);
        if (_counts.ContainsKey("clean"))
        {
            Assert.Contains(all, backup => backup.State == BackupState.Verified);
            await BackupArchive.VerifyAsync(Storage.Connect(), all.Last(backup => backup.Info is not null).Number);
        }

        // The last good copy of a group gives way only to a later one.
        foreach (string group in Options.GroupNames)
        {
            int last = CopyOf(group, all.Where(backup => backup.State != BackupState.Unverified));
            Assert.InRange(last, _lastCopies.GetValueOrDefault(group), int.MaxValue);
            _lastCopies[group] = last;
        }

        foreach (ListedBackup backup in all.Where(backup => restores && backup.IsOwner))
        {
            await using ReplicaHost host = await StartAsync(await RestoreDiskAsync(backup.Number));
            string[] restored = await host.KeyValueStore("kv").EnumerateAsync("")
                .Select(item => $"{TestCluster.Text(item.Key)}={TestCluster.Text(item.Value)}")
                .Concat(host.ReplicatedLog("log").ReadAsync(1).Select(record => TestCluster.Text(record.Value)))
                .ToArrayAsync();
            ListedBackup[] past = [.. all.Where(older => older.Number <= backup.Number)];
            Assert.Equal(_expected[CopyOf("kv", past)].Keys.Concat(_expected[CopyOf("log", past)].Records), restored);
            Count("restore");
        }

        static int CopyOf(string group, IEnumerable<ListedBackup> backups) =>
            backups.LastOrDefault(backup => backup.IsOwner && !backup.Info!.MissingGroups.Contains(group))?.Number ?? 0;
    }
}
