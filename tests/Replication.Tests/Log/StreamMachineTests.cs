using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Testing.Conformance;
using Replication.Testing.Simulation.Randomness;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.StateMachines;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Log;

/// <summary>Batches, sizes, retention and consumers on one stepped replica.</summary>
public sealed class StreamMachineTests : IDisposable
{
    private TestReplica _replica = new(isLog: true);
    private FakeGroupClient _group = null!;
    private ReplicatedLog _log = null!;

    public StreamMachineTests() => Attach(1000);

    private LogHead Head => _replica.Log!.PublishedHead!;

    public void Dispose() => _replica.Dispose();

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 40)]
    [InlineData(3, 150)]
    public async Task Size_seeking_and_retention_agree_with_a_list(int seed, int upgradeAt)
    {
        Random random = new(seed);
        SizeDraw sizes = new(random.Next);
        List<(long Position, long Time, int Bytes)> kept = [];
        long next = 1;
        for (int step = 0; step < 400; step++)
        {
            long now = _group.NowMilliseconds += random.Next(3);
            int bytes = sizes.Count(16 << 10);
            switch (step == upgradeAt ? -1 : random.Next(step < upgradeAt ? 12 : 20))
            {
                case -1:
                    await UpgradeAsync();
                    break;
                case 0:
                    Reopen(fromSnapshot: random.Next(2) == 0);
                    break;
                case 1:
                    long first = (await _log.TrimAsync(next - kept.Count + random.Next(6))).Position;
                    kept.RemoveAll(record => record.Position < first);
                    break;
                case < 12:
                    await _log.AppendAsync(new byte[bytes]);
                    kept.Add((next++, now, bytes));
                    break;
                case < 17:
                    int count = sizes.Count(32);
                    await _log.AppendBatchAsync(Batch(count, bytes, "é"));
                    kept.AddRange(Enumerable.Range(0, count).Select(_ => (next++, now, bytes + 5)));
                    break;
                default:
                    await RetainRandomlyAsync(random, kept, next);
                    break;
            }

            LogInfo info = await _log.GetInfoAsync();
            Assert.Equal((kept.Count, kept.Sum(record => record.Bytes)), (info.Count, info.SizeBytes));
            long time = now + 2 - random.Next(30);
            Assert.Equal(
                next - 1 - kept.Count(record => record.Time >= time),
                (await _log.SeekAsync(LogStart.At(DateTimeOffset.FromUnixTimeMilliseconds(time)))).Position);
        }
    }

    [Fact]
    public async Task Older_records_are_counted_in_steps_while_the_log_is_in_use()
    {
        const int Count = (2 * LogSize.RecordsPerStep) + 100;
        for (int i = 0; i < Count; i++)
        {
            await _log.AppendAsync(new byte[2]);
        }

        await UpgradeAsync();
        for (int step = 1; step <= 2; step++)
        {
            Assert.Equal(1, _replica.Log!.Cleanup.Entries);
            await _log.TrimAsync(1 + (5 * step));
            await _log.AppendBatchAsync(Batch(1));
            Reopen();
            Assert.Equal(2 * Count, (await _log.GetInfoAsync()).SizeBytes);
            await _group.ProposeAsync(_replica.Log!.Cleanup.Payload, default);
        }

        Assert.Equal((0, 2 * Count), (_replica.Log!.Cleanup.Entries, _log.LocalInfo!.SizeBytes));
    }

    [Fact]
    public async Task Retention_is_due_only_when_the_oldest_record_expires_also_after_a_restart()
    {
        await UpgradeAsync();
        await _log.AppendBatchAsync(Batch(2));
        Assert.Null(RetentionRules.DueAt(Head));
        await _log.SetRetentionAsync(new() { MaxAge = TimeSpan.FromSeconds(5) });
        _group.NowMilliseconds = 5999;
        await RetainAsync();
        Reopen();
        Assert.Equal((2, 6000), (_log.LocalInfo!.Count, RetentionRules.DueAt(Head)));

        _group.NowMilliseconds = 6000;
        await RetainAsync();
        Assert.Equal((0, null), (_log.LocalInfo!.Count, RetentionRules.DueAt(Head)));
    }

    [Theory]
    [InlineData(0, 24)]
    [InlineData(1, 24 + 200)]
    [InlineData(4, 24 + 800)]
    [InlineData(5, 1000)]
    public async Task The_last_four_gaps_in_log_time_do_not_age_a_record(int gaps, int trimmedAtHour)
    {
        await UpgradeAsync();
        await _log.AppendBatchAsync(Batch(1, 1, "header"));
        await _log.SetRetentionAsync(new() { MaxAge = 24 * Hour });
        for (int i = 0; i < gaps; i++)
        {
            _group.NowMilliseconds += 200 * TimeSpan.MillisecondsPerHour;
            await RetainAsync();
            Reopen(fromSnapshot: i == 1);
        }

        for (int i = 0; i < 200 && RetentionRules.NextEntryAt(Head) is long next; i++)
        {
            _group.NowMilliseconds = Math.Max(_group.NowMilliseconds, next);
            await RetainAsync();
        }

        Assert.Equal((0, 1), (_log.LocalInfo!.Count, Head.HeadersThrough));
        Assert.Equal(1000 + (trimmedAtHour * TimeSpan.MillisecondsPerHour), _group.NowMilliseconds);
    }

    [Fact]
    public async Task A_claim_times_out_after_its_last_commit_and_ends_with_the_takeover()
    {
        await UpgradeAsync();
        LogConsumerClaim first = (await _log.ClaimConsumerAsync("c", "ä", TimeSpan.FromSeconds(1)))!;
        _group.NowMilliseconds = 5000;
        Assert.Null(_log.LocalInfo!.Consumers[0].ActiveInstance);
        Assert.True(await _log.CommitConsumerAsync(first, default));
        Reopen(fromSnapshot: true);

        _group.NowMilliseconds = 5999;
        Assert.Null(await _log.ClaimConsumerAsync("c", "b", Hour));
        Assert.Equal("ä", _log.LocalInfo!.Consumers[0].ActiveInstance);
        _group.NowMilliseconds = 6000;
        LogConsumerClaim second = (await _log.ClaimConsumerAsync("c", "b", Hour))!;
        Assert.False(await _log.CommitConsumerAsync(first, default, release: true));
        Assert.True(await _log.CommitConsumerAsync(second, default, release: true));
        Assert.True(await _log.CommitConsumerAsync(second, default, release: true));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task From_format_5_a_reset_to_the_start_outlasts_retention(bool isRecorded, bool isToStart)
    {
        LogUpkeep upgrade = new(1, 7) { Format = isRecorded ? GroupFormat.Recorded : GroupFormat.Upgraded };
        await _group.ProposeAsync(upgrade.ToPayload(), default);
        await _log.ConsumeAllAsync();
        await _log.SetRetentionAsync(new() { MaxBytes = 10 });
        Assert.Equal(3, await AppendAndRetainAsync());
        bool follows = isRecorded && isToStart;

        await _log.ResetConsumerAsync("c", isToStart ? LogStart.Beginning : LogStart.At(3));
        Reopen();
        Assert.Equal(6, await AppendAndRetainAsync());
        Assert.Equal(follows ? 1 : 4, _log.LocalInfo!.Consumers[0].Lag);
        LogConsumerClaim claim = (await _log.ClaimConsumerAsync("c", "a", Hour))!;
        Reopen(fromSnapshot: true);

        Assert.Equal(follows ? 5 : 2, claim.Cursor.Position);
        Assert.Equal(follows ? 6 : 9, await AppendAndRetainAsync());
        Assert.True(await _log.CommitConsumerAsync(claim, claim.Cursor));

        // From here on, a trimmed record is a gap again.
        _group.NowMilliseconds += RetentionRules.HeadStartMilliseconds;
        Assert.Equal(12, await AppendAndRetainAsync());
        Assert.Equal(claim, await _log.ClaimConsumerAsync("c", "a", Hour));

        async Task<long> AppendAndRetainAsync()
        {
            await _log.AppendBatchAsync(Batch(3));
            await RetainAsync();
            return Head.Bounds.First;
        }
    }

    [Fact]
    public async Task The_starts_of_consumers_keep_their_bytes_through_a_snapshot_and_a_restart()
    {
        await _group.ProposeAsync(new LogUpkeep(1, 7) { Format = GroupFormat.Recorded }.ToPayload(), default);
        await _log.ClaimConsumerAsync("plain", "a", Hour);
        await _log.ClaimConsumerAsync("reset", "a", Hour);
        await _log.SetRetentionAsync(new() { MaxBytes = 10 });
        await _log.AppendBatchAsync(Batch(3));
        await RetainAsync();
        await _log.ResetConsumerAsync("reset", LogStart.Beginning);
        await _log.ClaimConsumerAsync("held", "a", Hour);

        Reopen(fromSnapshot: true);
        Reopen();

        Assert.Equal(
            [(false, true), (false, false), (true, false)],
            Head.Settings.Consumers.Select(each => (each.FollowsStart, each.HoldsUntil > 0)));
        GoldenFile.AssertEqual("Log", "consumer-starts.golden.txt", [Convert.ToHexString(Head.Encode())]);
    }

    [Fact]
    public async Task A_recovery_ends_claims_and_keeps_cursors()
    {
        await UpgradeAsync();
        await _log.AppendBatchAsync(Batch(3));
        LogConsumerClaim claim = await _log.ConsumeAllAsync();

        await _group.ProposeAsync(new LogUpkeep(2, 9) { Format = GroupFormat.Upgraded }.ToPayload(), default);

        await _log.AssertResumesAsync(claim, 4);
    }

    [Fact]
    public async Task Only_a_new_consumer_is_refused_at_the_limit()
    {
        await UpgradeAsync();
        string[] names = [.. Enumerable.Range(0, LogLimits.MaxConsumers).Select(i => $"{i}".PadRight(128, 'x'))];
        foreach (string name in names)
        {
            await _log.ConsumeAllAsync(name);
        }

        Reopen();
        Assert.Equal(names.Order(StringComparer.Ordinal), _log.LocalInfo!.Consumers.Select(each => each.Name));
        await RefusedAsync(StoreError.TooManyConsumers, "256", _log.ConsumeAllAsync());
        await _log.ConsumeAllAsync(names[7]);
        await _log.DeleteConsumerAsync(names[7]);
        await _log.ConsumeAllAsync();
    }

    [Fact]
    public async Task Only_batches_need_disk_space_and_all_other_commands_leave_the_executor()
    {
        await UpgradeAsync();
        byte[] large = new byte[100_000];
        new Random(1).NextBytes(large);
        await _log.TryAppendAsync(large);
        Reopen();
        Func<Task>[] calls =
        [
            () => _log.TryAppendBatchAsync(Batch(1)).AsTask(), () => _log.ClaimConsumerAsync("d", "a", Hour).AsTask(),
            () => _log.ConsumeAllAsync(), () => _log.DeleteConsumerAsync("c").AsTask(),
            () => _log.SetRetentionAsync(default).AsTask(), RetainAsync, () => _log.TryTrimAsync(1).AsTask(),
        ];
        foreach (Func<Task> call in calls)
        {
            await call();
            Assert.Equal(call == calls[0], _replica.Machine.AddsData(_group.LastPayload));
            Assert.Equal(call != calls[0], _replica.Machine.ReadsDisk(_group.LastPayload));
        }
    }

    [Fact]
    public async Task A_page_allocates_little_more_than_its_bytes()
    {
        await UpgradeAsync();
        await _log.AppendBatchAsync(Batch(256, 100, "same"));
        List<LogRecord> page = [];
        long least = long.MaxValue;

        // A collection drops the rest of the thread's buffer, which counts as allocated.
        for (int run = 0; run < 20; run++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            _log.ReadPage(1, 257, page, default);
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        Assert.InRange(least / page.Count, 100, 145);
    }

    [Fact]
    public async Task A_custom_engine_explains_its_limits_and_passes_the_suite()
    {
        foreach (string name in new ReplicatedLogSuite(() => null!).Cases.Skip(6).Select(each => each.Name))
        {
            using TestReplica inner = new();
            LogStateMachine machine = new(new RevisionGateTests.CustomEngine(inner.Engine), new InMemoryFileSystem());
            FakeGroupClient group = new(new TestReplica(machine));
            ReplicatedLog log = new(group, machine, 1 << 20, Hour);
            bool isSupported = name.StartsWith("Information", StringComparison.Ordinal);

            ReplicatedLogSuite suite =
                new(() => Task.FromResult<IReplicatedLog>(log)) { RequiresEventStreams = isSupported };
            await suite.RunAsync(name);

            await RefusedAsync(StoreError.UpgradePending, "custom engine", log.TryAppendBatchAsync(Batch(1)).AsTask());
        }
    }

    private async Task RetainRandomlyAsync(Random random, List<(long Position, long Time, int Bytes)> kept, long next)
    {
        long needed = next - kept.Count + random.Next(Math.Min(kept.Count, 8));
        await _log.DeleteConsumerAsync("c");
        await _log.ClaimConsumerAsync("c", "a", Hour, LogStart.At(needed));
        (long age, long? size, long? wait) = (random.Next(20, 400), Limit(), Limit());
        await _log.SetRetentionAsync(
            new() { MaxAge = TimeSpan.FromMilliseconds(age), MaxBytes = size, WaitUpToBytes = wait });
        while (kept is [var oldest, ..] && kept.Sum(record => record.Bytes) is var total
            && (total > size || _group.NowMilliseconds - oldest.Time >= age)
            && !(oldest.Position >= needed && total <= wait))
        {
            kept.RemoveAt(0);
        }

        if (RetentionRules.DueAt(Head) <= _group.NowMilliseconds)
        {
            await RetainAsync();
        }

        Assert.False(RetentionRules.DueAt(Head) <= _group.NowMilliseconds);

        long? Limit() => random.Next(3) == 0
            ? null
            : Math.Max(1, kept.Skip(random.Next(25)).Sum(record => record.Bytes) + random.Next(-1, 2));
    }

    private async Task UpgradeAsync() =>
        await _group.ProposeAsync(new LogUpkeep(1, 7) { Format = GroupFormat.Upgraded }.ToPayload(), default);

    private async Task RetainAsync() =>
        await _group.ProposeAsync(LogControl.Retain(RetentionClock.MaxStep).ToPayload(), default);

    private void Reopen(bool fromSnapshot = false)
    {
        if (fromSnapshot)
        {
            using TestReplica source = _replica;
            source.SendTo(_replica = new(isLog: true));
            _replica.Install();
        }
        else
        {
            _replica.Checkpoint();
            _replica.Restart();
        }

        Attach(_group.NowMilliseconds);
    }

    private void Attach(long now)
    {
        _group = new(_replica) { NowMilliseconds = now };
        _log = new(_group, _replica.Log!, 1 << 20, Hour);
    }
}
