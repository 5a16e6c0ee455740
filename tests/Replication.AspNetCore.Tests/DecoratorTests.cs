namespace Replication.AspNetCore.Tests;

/// <summary>The decorator that the manual shows.</summary>
[Collection(nameof(SharedCluster))]
public sealed class DecoratorTests(SharedCluster.Nodes cluster)
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task A_decorator_sees_each_plain_write_and_changes_a_request(bool remote)
    {
        CheckedStore store = new(await cluster.ResetAsync(remote));
        byte[] key = "k"u8.ToArray(), large = new byte[2000];

        await Assert.ThrowsAnyAsync<ArgumentException>(async () => await store.PutAsync(key, large));
        await Assert.ThrowsAnyAsync<ArgumentException>(async () => await store.AppendAsync(key, large));
        await Assert.ThrowsAnyAsync<ArgumentException>(async () => await store.CompareAndSetAsync(key, null, large));
        await Assert.ThrowsAnyAsync<ArgumentException>(
            async () => await store.WriteAsync(new KeyValueBatch().Delete(key).Put(key, large)));
        Assert.Equal(0, await store.CountAsync());

        await store.PutStringAsync("k", "small");
        Assert.Equal("small", await store.GetStringAsync("k"));
        LeaseInfo lease = await store.GrantLeaseAsync(TimeSpan.FromHours(1));
        Assert.Equal(TimeSpan.FromMinutes(1), lease.Ttl);
        Assert.True(await store.RevokeLeaseAsync(lease.Id));
    }

    [Fact]
    public void A_query_needs_its_keys() => Assert.Throws<ArgumentNullException>(() => new KeysQuery(null!));
}

internal sealed class CheckedStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
{
    private static readonly TimeSpan MaxTtl = TimeSpan.FromMinutes(1);

    public override ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueWrite write, CommitOptions options, CancellationToken cancellationToken = default)
    {
        foreach (KeyValueOperation operation in write.Operations)
        {
            ArgumentOutOfRangeException.ThrowIfGreaterThan(operation.Value.Length, 1000);
        }

        return base.TryWriteAsync(write, options, cancellationToken);
    }

    public override ValueTask<T> ExecuteAsync<T>(
        StoreRequest<T> request, CancellationToken cancellationToken = default) =>
        request is StoreRequest.GrantLease grant && grant.Ttl > MaxTtl
            ? grant.Return<T>(base.ExecuteAsync(grant with { Ttl = MaxTtl }, cancellationToken))
            : base.ExecuteAsync(request, cancellationToken);
}
