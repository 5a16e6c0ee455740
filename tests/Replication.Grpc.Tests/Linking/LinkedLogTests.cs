using Replication.Errors;
using Replication.Kv;

namespace Replication.Grpc.Tests.Linking;

public sealed class LinkedLogTests : TwoSiteTest
{
    private static readonly WriteDurability Geo = WriteDurability.GeoAcked("dr");

    [Fact]
    public async Task Geo_acked_writes_wait_for_the_standby_which_serves_only_weaker_reads()
    {
        var (primary, standby) = (East.Client.ReplicatedLog("log"), West.Client.ReplicatedLog("log"));
        await Assert.ThrowsAsync<ArgumentException>(() => primary.WithDurability(Geo).AppendStringAsync("no link"));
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
