using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Geo;
using Replication.Primitives;
using Replication.Tests.Backup.Scheduling;

namespace Replication.Tests.Backup;

/// <summary>Backs up a scripted source with many partitions, on a fake clock.</summary>
public sealed class LongBackupTests
{
    private static readonly string[] Partitions =
        [.. PartitionName.GroupsOf("items", 100).Order(StringComparer.Ordinal)];

    private readonly MemoryStorage _storage = new();
    private readonly Source _source = new();

    [Fact]
    public async Task Time_spent_copying_does_not_use_up_the_retries()
    {
        (_source.Failures, _source.CopyTime) = (3, TimeSpan.FromMinutes(5));

        BackupInfo backup = await BackUpAsync();

        Assert.Equal(Partitions.Length, Assert.Single(backup.Groups).Partitions.Count);
        Assert.Equal(4, _source.Attempts);
    }

    // Without data, attempts are 200 ms apart for 10 s. With data, the 10 s start again five times.
    [Theory]
    [InlineData(0, 51)]
    [InlineData(5, 7)]
    public async Task The_retries_of_an_export_are_bounded(int copyMinutes, int attempts)
    {
        (_source.Failures, _source.CopyTime) = (1000, TimeSpan.FromMinutes(copyMinutes));

        BackupException error = await Assert.ThrowsAsync<BackupException>(BackUpAsync);

        Assert.Equal((BackupError.Unavailable, attempts), (error.Error, _source.Attempts));
        Assert.Contains(Partitions[^1], error.Message, StringComparison.Ordinal);
        Assert.Empty(_storage.Files);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Slow_and_failing_releases_do_not_keep_the_other_holds(bool backupFails)
    {
        await BackUpAsync();
        long first = _source.LastHoldId;
        TaskCompletionSource overlap = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int started = 0;
        _source.Failures = backupFails ? 1000 : 0;
        _source.BeforeRelease = (group, token) =>
        {
            if (Interlocked.Increment(ref started) == 8)
            {
                overlap.SetResult();
            }

            return group == Partitions[0] ? throw GroupRemovedException.Moved(group) : overlap.Task.WaitAsync(token);
        };

        await (backupFails ? (Task)Assert.ThrowsAsync<BackupException>(BackUpAsync) : BackUpAsync());

        // The holds of the newest complete backup stay.
        long obsolete = backupFails ? _source.LastHoldId : first;
        Assert.Equal(
            Partitions.Skip(1).Select(group => (group, obsolete)),
            _source.Released.OrderBy(hold => hold.Group, StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_backup_that_loses_its_number_to_another_writer_takes_the_next()
    {
        _storage.Before = (call, token) => call == $"create {BackupLocation.DataName(1, 1)}"
            ? BackupWriter.CreateAsync(_source, _storage.Connect(), new(), _source.Time, token)
            : Task.CompletedTask;

        Assert.Equal(2, (await BackUpAsync()).Number);
        Assert.Equal("1 2", await _storage.DescribeAsync());
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 4)]
    public async Task A_first_file_that_keeps_failing_ends_the_backup(bool isTaken, int attempts)
    {
        int creates = 0;
        _storage.FailOn(call => call.StartsWith("create ", StringComparison.Ordinal)
            && ++creates > 0 && (!isTaken || _storage.Files.TryAdd(call["create ".Length..], [])));

        BackupException error = await Assert.ThrowsAsync<BackupException>(BackUpAsync);

        Assert.Equal((MemoryStorage.Outage.Message, attempts), (error.Message, creates));
    }

    private Task<BackupInfo> BackUpAsync() => BackupWriter.CreateAsync(_source, _storage, new(), _source.Time, default);

    private sealed class InstantDelays : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            ITimer timer = base.CreateTimer(callback, state, dueTime, period);
            Advance(dueTime);
            return timer;
        }
    }

    private sealed class Source : IBackupSource
    {
        public InstantDelays Time { get; } = new();

        public TimeSpan RetryTime => TimeSpan.FromSeconds(10);

        /// <summary>Gets or sets how many exports of the last partition fail.</summary>
        public int Failures { get; set; }

        /// <summary>Gets or sets how long each of those delivers data first.</summary>
        public TimeSpan CopyTime { get; set; }

        public int Attempts { get; private set; }

        public long LastHoldId { get; private set; }

        public Func<string, CancellationToken, Task> BeforeRelease { get; set; } = (_, _) => Task.CompletedTask;

        public ConcurrentQueue<(string Group, long HoldId)> Released { get; } = [];

        public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken token) =>
            Task.FromResult<IReadOnlyList<string>>(Partitions);

        public Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken token) =>
            Task.FromResult<IReadOnlyList<ListedGroup>>([.. Partitions.Select(name => new ListedGroup(name, true))]);

        public async ValueTask ReleaseAsync(string store, long holdId, CancellationToken token)
        {
            await BeforeRelease(store, token);
            Released.Enqueue((store, holdId));
        }

        public async Task<GroupState> ExportAsync(
            ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken token)
        {
            LastHoldId = request.HoldId;
            if (request.Group == Partitions[^1] && ++Attempts <= Failures)
            {
                await (CopyTime > TimeSpan.Zero ? write(new byte[1]) : Task.CompletedTask);
                Time.Advance(CopyTime);
                throw GroupRemovedException.Moved(request.Group);
            }

            await write(new byte[1]);
            return new(request.Group, GroupKind.KeyValueStore, "", 1, 1, 1, 1, HistoryId: 1, Revision: 2, IsHeld: true)
            {
                IsUpgraded = true,
                Origin = new(HistoryId: 1, Revision: 2, GeoRole.Primary, [], 0, 0) { IsCurrent = true },
                Layout = new(Replicas: 3, StoreId: 1),
            };
        }
    }
}
