namespace Replication.Grpc.Tests.Stores;

/// <summary>Concurrent puts share stream messages and log entries.</summary>
public sealed class BadPutTests : SingleNodeTest
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_bad_put_fails_alone(bool isRemote)
    {
        IKeyValueStore store = StoreOf(isRemote);
        await store.PutAsync("first", "");
        (int Key, int Value)[] bad =
            [(0, 1), (5_000, 1), (1, 1_500_000), (1, 3_000_000), (1, 9_000_000), (9_000_000, 1)];
        List<Task<KeyValueWriteResult>> good = [];
        List<Task<KeyValueWriteResult>> refused = [];
        foreach ((int key, int value) in bad)
        {
            good.AddRange(Enumerable.Range(good.Count, 50).Select(each => PutAsync(BitConverter.GetBytes(each), [])));
            refused.Add(PutAsync(new byte[key], new byte[value]));
        }

        good.Add(PutAsync([1, 2], []));

        Assert.All(await Task.WhenAll(good), result => Assert.Equal(WriteOutcome.Committed, result.Outcome));
        await Assert.AllAsync(
            refused, async put => Assert.Matches("bytes|empty", (await Record.ExceptionAsync(() => put))?.Message));
        Assert.Equal(good.Count + 1, await store.CountAsync(KeyRange.All));

        async Task<KeyValueWriteResult> PutAsync(byte[] key, byte[] value) =>
            await store.TryPutAsync(key.AsMemory(), value.AsMemory());
    }
}
