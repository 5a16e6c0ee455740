namespace Replication.Grpc.Tests.Stores;

internal static class Watches
{
    /// <summary>Starts a watch and reads its starting position.</summary>
    public static async Task<IAsyncEnumerator<ChangeBatch>> StartAsync(IKeyValueStore store, ChangeQuery? query = null)
    {
        IAsyncEnumerator<ChangeBatch> watch = store.WatchAsync(query ?? new(KeyRange.All)).GetAsyncEnumerator();
        Assert.Empty((await watch.NextAsync()).Changes);
        return watch;
    }

    public static async Task<ChangeBatch> NextAsync(this IAsyncEnumerator<ChangeBatch> watch)
    {
        Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Wait.Patience));
        return watch.Current;
    }

    /// <summary>Puts a value of a given size, and retries through elections.</summary>
    public static async Task<KeyValueWriteResult> FillAsync(this IKeyValueStore store, StoreBytes key, int bytes = 1)
    {
        KeyValueWriteResult result = default;
        await Wait.UntilAsync(
            async () => (result = await store.TryPutAsync(key.Memory, new byte[bytes])).Revision > 0);
        return result;
    }
}
