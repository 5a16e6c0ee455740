using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;
using Replication.Patterns.Partitioning;

namespace Replication.Tests.Partitioning;

[Trait("Size", "Large")]
public sealed class PartitionScanTests : PartitionTestBase
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(100, 185)]
    [InlineData(100_000, 1)]
    public async Task With_1024_partitions_the_size_of_values_decides_the_pages(int valueBytes, int limit)
    {
        Recorder partition = new((await CreateStoreAsync("s", 1)).Partitions[0]);
        await Task.WhenAll(Enumerable.Range(0, 5).Select(i => partition.PutAsync($"key/{i}", new byte[valueBytes])));
        PartitionScan scan = new(new("s", [partition]), new int[1024], new(KeyRange.All), precedesWatch: false);

        Assert.Equal(2, await scan.ReadPagesAsync(0, default).CountAsync());

        Assert.Equal([4, limit], partition.Limits);
    }

    [Fact]
    public async Task A_scan_reads_ahead_and_keeps_the_hold_of_a_partition_that_waits()
    {
        PartitionedStore store = await CreateStoreAsync("s", 2);
        Recorder[] partitions = [.. store.Partitions.Select(partition => new Recorder(partition))];
        string[] tags = [KeyIn(0, 2, "a"), KeyIn(1, 2, "b")];
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => store.PutAsync($"{{{tags[i % 2]}}}{i}", "v")));
        PartitionScan scan = new(new("s", partitions), [0, 1], new(KeyRange.All) { Limit = 2 }, false) { Time = _time };
        await using var keys =
            scan.MergeAsync(index => scan.ReadPagesAsync(index, default), Patience).GetAsyncEnumerator(Patience);

        await NextAsync(keys, cursor => cursor.Offset == 1);
        await UntilAsync(() => partitions[0].Limits.Count > 1);
        Assert.Equal(2, partitions[0].Limits.Count);
        Assert.All(partitions, partition => Assert.Empty(partition.Holds));

        // A hold also spaces its renewals by the real clock.
        while (partitions[1].Holds.Count < 2)
        {
            Assert.Equal(0, (await NextAsync(keys)).Partition);
            _time.Advance(TimeSpan.FromMinutes(1));
            await Task.Delay(700);
        }

        await keys.DisposeAsync();
        await UntilAsync(() => partitions[1].Holds.Last() == TimeSpan.Zero);
    }

    private sealed class Recorder(IKeyValueStore store) : DelegatingKeyValueStore(store)
    {
        public ConcurrentQueue<int> Limits { get; } = [];

        public ConcurrentQueue<TimeSpan> Holds { get; } = [];

        public override ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
            CancellationToken cancellationToken)
        {
            Limits.Enqueue(limit);
            return base.ScanPageAsync(from, to, limit, consistency, cancellationToken);
        }

        public override ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken)
        {
            if (request is StoreRequest.HoldHistory hold)
            {
                Holds.Enqueue(hold.Duration);
            }

            return base.ExecuteAsync(request, cancellationToken);
        }
    }
}
