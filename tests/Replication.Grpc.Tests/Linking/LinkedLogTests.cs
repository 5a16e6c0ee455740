namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class LinkedLogTests : TwoSiteTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked("dr");

    [Fact]
    public async Task Geo_acked_writes_wait_for_the_standby_which_serves_only_weaker_reads()
    {
        var (primary, standby) = (East.Client.ReplicatedLog("log"), West.Client.ReplicatedLog("log"));
        await Assert.ThrowsAsync<KeyValueStoreException>(
            () => primary.WithDurability(Geo).AppendStringAsync("no link"));
        await West.FollowAsync(East, "log");
        Assert.Equal(1, await primary.WithDurability(WriteDurability.All).AppendStringAsync("a"));
        Assert.Equal(1, await standby.ReadAsync(1, ReadConsistency.BoundedStaleness(new(1))).CountAsync());
        await West.Client.Links("log").PauseAsync("dr");
        using GeoReplicationClient both = new(West.Options(), East.Options());

        Task<long> append = both.ReplicatedLog("log").WithDurability(Geo).AppendStringAsync("b");
        await East.ReachAsync(2, "log");
        await Assert.ThrowsAsync<NotPrimaryException>(() => standby.AppendStringAsync("x"));
        await Assert.ThrowsAsync<NotPrimaryException>(() => standby.ReadAsync(1).CountAsync().AsTask());
        Assert.False(append.IsCompleted);
        await West.Client.Links("log").ResumeAsync("dr");

        Assert.Equal(2, await append);
        await primary.WithDurability(Geo).TrimAsync(2);
        await Assert.ThrowsAsync<LogTrimmedException>(
            () => standby.ReadAsync(1, ReadConsistency.Eventual).CountAsync().AsTask());
    }

    [Fact]
    public async Task An_import_waits_for_the_standby_even_if_the_primary_has_all_records()
    {
        byte[] file = """{"value":"a"}"""u8.ToArray();
        await Task.WhenAll(new[] { East, West }.Select(at => at.Client.ReplicatedLog("log").GetInfoAsync().AsTask()));
        await West.FollowAsync(East, "log");
        IReplicatedLog log = East.Client.ReplicatedLog("log");
        await log.WithDurability(Geo).AppendStringAsync("first");
        await West.Client.Links("log").PauseAsync("dr");
        await log.ImportAsync(new MemoryStream(file));

        var repeated = log.WithDurability(Geo).ImportAsync(new MemoryStream(file));
        await Assert.ThrowsAsync<TimeoutException>(() => repeated.WaitAsync(TimeSpan.FromSeconds(1)));
        await West.Client.Links("log").ResumeAsync("dr");

        Assert.Equal(new(1, 0, 1), await repeated);
        Assert.Equal(2, await West.Client.ReplicatedLog("log").ReadAsync(1, ReadConsistency.Eventual).CountAsync());
    }

    [Fact]
    public async Task Consumers_and_streams_follow_a_failover_but_batches_and_claims_stay_in_their_history()
    {
        LogMessage[] batch = [.. Enumerable.Repeat(new LogMessage(Key), 300)];
        await Task.WhenAll(new[] { East, West }.Select(at => at.Client.ReplicatedLog("log").GetInfoAsync().AsTask()));
        await West.FollowAsync(East, "log");
        using GeoReplicationClient both = new(East.Options(), West.Options());
        IReplicatedLog log = both.ReplicatedLog("log");
        long history = (await log.WithDurability(Geo).AppendBatchAsync(batch)).EnsureCommitted().HistoryId;
        LogConsumerClaim old = (await log.ClaimConsumerAsync("c", "a", TimeSpan.FromHours(1)))!;
        LogCursor cursor = await log.SeekAsync(LogStart.At(8));
        Assert.True(await log.WithDurability(Geo).CommitConsumerAsync(old, cursor));
        var session = await log.OpenSessionAsync();
        using CancellationTokenSource patience = new(Wait.Patience);
        var followed = log.SubscribeAsync(1).Take(600).ToArrayAsync(patience.Token).AsTask();

        Partition();
        await West.Client.Links("log").FailoverAsync("dr");
        await Wait.UntilAsync(async () => await both.GetPrimaryAsync("log") == both.Clusters[1]);

        Assert.Equal(
            RejectReason.SessionExpired, (await log.TryAppendBatchAsync(batch, default, session.Next())).Reason);
        LogAppendResult pinned = await log.TryAppendBatchAsync(batch, new() { ExpectedHistoryId = history });
        Assert.Equal(WriteOutcome.ConditionFailed, pinned.Outcome);
        Assert.False(await log.CommitConsumerAsync(old, cursor));
        Assert.Equal(cursor, (await log.ClaimConsumerAsync("c", "b", TimeSpan.FromHours(1)))!.Cursor);
        Assert.Equal(301, (await log.AppendBatchAsync(batch)).Position);
        long[] expected = [.. Enumerable.Repeat(history, 300), .. Enumerable.Repeat(pinned.HistoryId, 300)];
        Assert.Equal(expected, (await followed).Select(record => record.HistoryId));
        Assert.Equal(expected, await log.ReadAsync(1).Select(record => record.HistoryId).ToArrayAsync());
    }

    [Fact]
    public async Task A_remote_subscription_ends_at_a_failback_that_replaced_its_records()
    {
        await West.FollowAsync(East, "log");
        await West.Client.Links("log").PauseAsync("dr");
        await East.Client.ReplicatedLog("log").AppendStringAsync("lost");
        await using var reader = East.Client.ReplicatedLog("log").SubscribeAsync(1).GetAsyncEnumerator();
        await reader.MoveNextAsync();
        await West.Client.Links("log").FailoverAsync("dr");
        await West.Client.ReplicatedLog("log").AppendStringAsync("a");
        await West.Client.ReplicatedLog("log").AppendStringAsync("b");

        await Site.RetryAsync(() => East.Client.Links("log").FailbackAsync("dr"));

        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => reader.MoveNextAsync().AsTask());
        Assert.Equal(StoreError.SessionLost, error.Error);
    }
}
