namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class PrefixProbeTests : TwoSiteTest
{
    [Fact]
    public async Task A_cut_off_standby_for_a_prefix_says_that_it_is_too_stale()
    {
        await West.FollowAsync(East, prefix: Key);
        ReplicationClientOptions options = West.Options();
        (options.AttemptTimeout, options.CallTimeout) = (TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(3));
        using ReplicationClient client = new(options);
        ReadConsistency bounded = ReadConsistency.BoundedStaleness(TimeSpan.FromTicks(1));
        Partition();

        // On a busy machine, the deadline can pass before the refusal arrives.
        Exception? error = null;
        await Wait.UntilAsync(async () =>
        {
            error = await Record.ExceptionAsync(() => client.KeyValueStore("kv").GetAsync(Key, bounded).AsTask());
            return error is not Replication.QuorumUnavailableException;
        });

        Assert.Equal(StoreError.TooStale, Assert.IsType<KeyValueStoreException>(error).Error);
    }
}
