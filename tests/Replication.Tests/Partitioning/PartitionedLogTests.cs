using System.Collections.Concurrent;
using System.Reflection;
using Replication.Tests.Log;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Partitioning;

[Trait("Size", "Large")]
public sealed class PartitionedLogTests : PartitionTestBase
{
    private readonly ConcurrentQueue<(int Partition, long Position)> _handled = [];

    [Fact]
    public async Task Records_of_a_key_keep_their_order_across_resumed_reads()
    {
        PartitionedLog log = await CreateLogAsync("l", 4);
        await using (PartitionedProducer producer = log.CreateProducer())
        {
            for (int i = 0; i < 200; i++)
            {
                await producer.EnqueueAsync($"k{i % 10}", Bytes($"{i / 10}"));
            }
        }

        List<PartitionedRecord> read = await log.SubscribeAsync().Take(7).ToListAsync(Patience);
        read.AddRange(await log.ReadAsync(PartitionedPosition.Parse($"{read[^1].Position}")).ToListAsync(Patience));
        await log.AppendStringAsync("k", "new");

        Assert.Equal(200, read.Count);
        Assert.All(read.GroupBy(each => each.Record.Headers[PartitionedLog.KeyHeader]), key => Assert.Equal(
            Enumerable.Range(0, 20).Select(i => (log.PartitionOf(key.Key), $"{i}")),
            key.Select(each => (each.Partition, each.Record.ReadString()))));
        Assert.Equal("new", (await log.SubscribeAsync(read[^1].Position).FirstAsync(Patience)).Record.ReadString());
    }

    [Fact]
    public async Task The_position_of_a_recreated_log_is_refused_even_at_its_start()
    {
        PartitionedPosition saved = await (await CreateLogAsync("l", 2)).SeekAsync(LogStart.End);
        await DeleteAsync("l");
        PartitionedLog log = await CreateLogAsync("l", 2);

        var error = await Assert.ThrowsAsync<KeyValueStoreException>(async () => await log.ReadAsync(saved).AnyAsync());

        Assert.Equal(StoreError.TokenForeign, error.Error);
    }

    [Fact]
    public async Task Instances_share_the_partitions_as_they_join_and_leave()
    {
        PartitionedLog log = await CreateLogAsync("l", 6);
        using var first = CancellationTokenSource.CreateLinkedTokenSource(Patience);
        using var others = CancellationTokenSource.CreateLinkedTokenSource(Patience);
        int appended = 0;

        Task a = RunAsync(log, "a", false, first.Token);
        await UntilOwnersAsync("aaaaaa");
        Task rest = Task.WhenAll(RunAsync(log, "b", false, others.Token), RunAsync(log, "c", false, others.Token));
        await UntilOwnersAsync("aabbcc");
        await first.CancelAsync();
        await a;
        await UntilOwnersAsync("bbbccc");
        await UntilAsync(() => _handled.Distinct().Count() == appended);
        await others.CancelAsync();
        await rest;

        Assert.All(_handled.Distinct().GroupBy(each => each.Partition), partition => Assert.Equal(
            Enumerable.Range(1, partition.Count()), partition.Select(each => (int)each.Position)));

        Task UntilOwnersAsync(string owners) => UntilAsync(async () =>
        {
            await log.AppendStringAsync($"k{appended++}", "v");
            return owners == string.Concat((await log.GetInfoAsync())
                .SelectMany(info => info.Consumers).Select(consumer => consumer.ActiveInstance).Order());
        });
    }

    [Fact]
    public async Task The_partition_of_a_dead_instance_is_taken_over_and_fenced()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        await log.AppendStringAsync(KeyIn(1, 2), "v");
        var dead = await log.Partitions[1].ClaimConsumerAsync("billing", "dead", TimeSpan.FromSeconds(1));

        await RunAsync(log, "a", stopAtEnd: true, Patience);

        Assert.Equal([(1, 1L)], _handled.Distinct());
        Assert.False(await log.Partitions[1].CommitConsumerAsync(dead!, default));
        Assert.False(Patience.IsCancellationRequested);
    }

    [Fact]
    public async Task A_run_without_a_logger_outlives_a_failing_partition_and_throws_at_its_stop()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        await log.AppendStringAsync(KeyIn(0, 2), "bad");
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Patience);
        LogConsumerOptions options = new() { MaxRetries = 0, RetryDelay = default, MaxRetryDelay = default };
        options.CommitInterval = TimeSpan.FromMilliseconds(10);
        int attempts = 0;

        var error = await Assert.ThrowsAsync<ReplicationException>(
            () => log.CreateConsumer("c", options).RunAsync(HandleAsync, stop.Token));

        Assert.IsType<FormatException>(error.InnerException);
        Assert.Equal([0, 1], (await log.GetInfoAsync()).Select(info => info.Consumers[0].Cursor.Position));

        async ValueTask HandleAsync(int partition, LogRecord record, CancellationToken token)
        {
            if (partition == 1)
            {
                await stop.CancelAsync();
                return;
            }

            if (++attempts == 2)
            {
                await log.AppendStringAsync(KeyIn(1, 2), "good", token);
            }

            throw new FormatException();
        }
    }

    [Fact]
    public async Task A_run_ends_when_every_partition_has_failed()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        await log.AppendStringAsync(KeyIn(0, 2), "v");
        await log.AppendStringAsync(KeyIn(1, 2), "v");
        PartitionedConsumer consumer = log.CreateConsumer("c", new() { MaxRetries = 0 });

        var error = await Assert.ThrowsAsync<ReplicationException>(
            () => consumer.RunAsync((_, _, _) => throw new FormatException(), Patience));

        Assert.IsType<FormatException>(error.InnerException);
        Assert.False(Patience.IsCancellationRequested);
    }

    [Fact]
    public async Task A_new_consumer_at_the_end_gets_the_records_from_before_a_late_claim()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        await log.AppendStringAsync(KeyIn(1, 2), "old");
        IReplicatedLog late = DispatchProxy.Create<IReplicatedLog, AppendsBeforeClaim>();
        ((AppendsBeforeClaim)late).Log = log.Partitions[1];
        LogConsumerOptions options = new() { Start = LogStart.End };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Patience);

        Task run = new PartitionedLog("l", [log.Partitions[0], late]).CreateConsumer("c", options)
            .RunAsync(HandleAsync, stop.Token);
        await UntilAsync(() => !_handled.IsEmpty);
        await stop.CancelAsync();
        await run;

        Assert.Equal((1, 2L), _handled.First());
    }

    [Fact]
    public async Task Retention_waits_for_a_consumer_by_default_also_in_a_partition_that_it_found_empty()
    {
        PartitionedLog log = await CreateLogAsync("l", 2);
        await log.Partitions[0].AppendBatchAsync(LogStreams.Batch(2));
        await RunAsync(log, "a", stopAtEnd: true, Patience);
        await log.Partitions[0].AppendBatchAsync(LogStreams.Batch(8));
        await log.Partitions[1].AppendBatchAsync(LogStreams.Batch(10));

        await log.SetRetentionAsync(new() { MaxBytes = 50 });

        await UntilAsync(async () => (await log.GetInfoAsync())[0].FirstPosition > 1);
        Assert.Equal(
            [(3L, 1), (1L, 1)], (await log.GetInfoAsync()).Select(info => (info.FirstPosition, info.Consumers.Count)));
        await RunAsync(log, "b", stopAtEnd: true, Patience);
        Assert.Equal(20, _handled.Distinct().Count());
        await UntilAsync(async () => (await log.GetInfoAsync()).All(info => info.FirstPosition == 6));
    }

    private Task RunAsync(PartitionedLog log, string instance, bool stopAtEnd, CancellationToken stop)
    {
        LogConsumerOptions options = new()
        {
            Instance = instance,
            StopAtEnd = stopAtEnd,
            CommitInterval = TimeSpan.FromMilliseconds(50),
            ClaimTimeout = TimeSpan.FromSeconds(5),
        };
        return log.CreateConsumer("billing", options).RunAsync(HandleAsync, stop);
    }

    private ValueTask HandleAsync(int partition, LogRecord record, CancellationToken token)
    {
        _handled.Enqueue((partition, record.Position));
        return default;
    }

    public class AppendsBeforeClaim : DispatchProxy
    {
        public IReplicatedLog Log { get; set; } = null!;

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            return targetMethod!.Name == nameof(Log.ClaimConsumerAsync)
                ? new ValueTask<LogConsumerClaim?>(ClaimAsync())
                : targetMethod.Invoke(Log, args);

            async Task<LogConsumerClaim?> ClaimAsync()
            {
                await Log.AppendStringAsync("new");
                return await (ValueTask<LogConsumerClaim?>)targetMethod.Invoke(Log, args)!;
            }
        }
    }
}
