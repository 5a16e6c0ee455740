using System.Text.Json.Serialization.Metadata;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>One item of a collection in an in-memory store. JSON is given with single quotes.</summary>
public abstract class StoredJson : IAsyncLifetime
{
    protected LocalStore Store { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Store = await LocalStore.CreateInMemoryAsync();

    public async ValueTask DisposeAsync() => await Store.DisposeAsync();

    protected JsonCollection<T> Items<T>(JsonCollectionOptions? options = null) => new(Store, "c/", options ?? new());

    protected JsonCollection<T> Items<T>(JsonTypeInfo<T> typeInfo) => new(Store, "c/", typeInfo);

    protected Task PutAsync(string json) => Store.PutStringAsync("c/1", json.Replace('\'', '"'));

    protected async Task<string?> StoredAsync() => (await Store.GetStringAsync("c/1"))?.Replace('"', '\'');

    protected async Task<string?> UpdateAsync<T>(string json, Func<T, T> update, JsonCollection<T>? items = null)
    {
        await PutAsync(json);
        Assert.True((await (items ?? Items<T>()).UpdateAsync("1", update)).Succeeded);
        return await StoredAsync();
    }

    protected async Task AssertRefusedAsync<TException>(string member, Func<Task> write)
        where TException : Exception
    {
        string? before = await StoredAsync();
        Assert.Contains(member, (await Assert.ThrowsAsync<TException>(write)).Message, StringComparison.Ordinal);
        Assert.Equal(before, await StoredAsync());
    }
}
