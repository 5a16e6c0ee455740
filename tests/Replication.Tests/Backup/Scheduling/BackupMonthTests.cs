using Replication.Backup;
using Replication.Backup.Scheduling;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Tests.Hosting;
using Xunit.Abstractions;

namespace Replication.Tests.Backup.Scheduling;

/// <summary>Three schedulers take turns on one real node. The seed decides the writes and the faults.</summary>
public sealed class BackupMonthTests(ITestOutputHelper output) : ScheduleTestBase
{
    private readonly SortedDictionary<string, string> _keys = new(StringComparer.Ordinal);
    private readonly List<string> _records = [];
    private readonly Dictionary<int, string[]> _expected = [];
    private readonly SortedDictionary<string, int> _counts = [];
    private readonly BackupScheduler?[] _nodes = new BackupScheduler?[3];
    private InMemoryFileSystem _disk = new();

    // Set BACKUP_MONTHS to run more seeds.
    public static TheoryData<int> Seeds =>
        [.. Enumerable.Range(1, int.TryParse(Environment.GetEnvironmentVariable("BACKUP_MONTHS"), out int n) ? n : 1)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task A_month_with_kills_and_outages_leaves_only_backups_that_restore_exactly(int seed)
    {
        Random random = new(seed);
        (Options.Interval, Options.Keep) = (TimeSpan.FromHours(6), "2d,weekly=3");
        DataDirectory.Initialize(_disk, HostCluster.ClusterId, new(1), [HostCluster.Member(1)], Guid.NewGuid());
        Source = await StartAsync(_disk);
        int outageEnd = 0;
        for (int hour = 3; hour <= 30 * 24; hour += 3)
        {
            await WriteAsync(random);
            Now += TimeSpan.FromHours(3) + TimeSpan.FromDays(hour switch { 300 => 400, 312 => -400, _ => 0 });
            outageEnd = hour % 171 == 0 ? hour + random.Next(3, 30) : outageEnd;
            await StepAsync(random, isOutage: hour < outageEnd);
            await CheckAsync(restores: hour % 360 == 0);
        }

        output.WriteLine(string.Join(", ", _counts));
        Assert.All(["kill", "outage", "lost reply", "delete", "restore"], name => Assert.Contains(name, _counts.Keys));
        Assert.InRange(_expected.Count, 90, 130);
    }

    private void Count(string name) => _counts[name] = _counts.GetValueOrDefault(name) + 1;

    private async Task WriteAsync(Random random)
    {
        (string put, string deleted, string value) = ($"k{random.Next(30)}", $"k{random.Next(30)}", $"{random.Next()}");
        _keys.Remove(deleted);
        _records.Add(_keys[put] = value);
        await Store.DeleteAsync(deleted);
        long revision = (await Store.PutAsync(put, value)).Revision;
        await Source.ReplicatedLog("log").AppendAsync(HostCluster.Bytes(value));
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
                _expected[int.Parse(number, null)] = [.. _keys.Select(key => $"{key.Key}={key.Value}"), .. _records];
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
            Assert.Null(scheduler.Status.Error);
            Assert.True(scheduler.Status.Age < Options.Interval, $"{scheduler.Status}");
        }
        else if (isHit && fault == "kill")
        {
            Array.Clear(_nodes);
            _disk = _disk.CrashClone();
            await Source.DisposeAsync();
            Source = await StartAsync(_disk);
        }
    }

    private async Task CheckAsync(bool restores)
    {
        IReadOnlyList<ListedBackup> all = await BackupArchive.ListAsync(Storage.Connect());
        Assert.All(all, backup => Assert.Null(backup.Problem));
        Assert.InRange(all.Count, 0, 45);
        if (_counts.ContainsKey("clean"))
        {
            Assert.Contains(all, backup => backup.State == BackupState.Verified);
            await BackupArchive.VerifyAsync(Storage.Connect(), all.Last(backup => backup.Info is not null).Number);
        }

        foreach (ListedBackup backup in all.Where(backup => restores && backup.Info is not null))
        {
            await using ReplicaHost host = await StartAsync(await RestoreDiskAsync(backup.Number));
            string[] restored = await host.KeyValueStore("kv").EnumerateAsync("")
                .Select(item => $"{HostCluster.Text(item.Key)}={HostCluster.Text(item.Value)}")
                .Concat(host.ReplicatedLog("log").ReadAsync(1).Select(record => HostCluster.Text(record.Value)))
                .ToArrayAsync();
            Assert.Equal(_expected[backup.Number], restored);
            Count("restore");
        }
    }
}
