using System.Text.Json;

namespace Replication.AspNetCore.Tests.Values;

public sealed class UnreadableItemTests : StoredJson
{
    private static readonly JsonCollectionOptions Skipping = new() { SkipUnreadableItems = true };

    [Theory]
    [InlineData("not JSON")]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("{'n':99999999999}")]
    [InlineData("{'n':1,'day':'Someday'}")]
    [InlineData("{'n':-1}")]
    public async Task It_names_its_key_and_can_be_passed_and_deleted(string json)
    {
        JsonCollection<Counted> strict = Items<Counted>(), skipping = Items<Counted>(Skipping);
        string start = (await strict.WatchAsync().FirstAsync()).ContinuationToken;
        await PutAsync(json);
        await strict.AddAsync("2", new(2, default));

        await AssertRefusedAsync<JsonException>("'c/1'", () => strict.GetAsync("1"));
        await AssertRefusedAsync<JsonException>("'c/1'", () => skipping.UpdateAsync("1", same => same));
        await AssertRefusedAsync<JsonException>("'c/1'", () => strict.GetPageAsync());
        await AssertRefusedAsync<JsonException>("SkipUnreadableItems", () => strict.GetPageAsync());
        await AssertRefusedAsync<JsonException>("'c/1'", () => strict.WatchAsync(start).CountAsync().AsTask());

        JsonPage<Counted> first = await skipping.GetPageAsync(1);
        UnreadableItem bad = Assert.Single(first.Unreadable);
        Assert.Equal("2", Assert.Single((await skipping.GetPageAsync(1, first.ContinuationToken)).Items).Id);
        JsonChangeBatch<Counted> batch = await skipping.WatchAsync(start).FirstAsync(each => each.Unreadable.Count > 0);
        Assert.Equal((bad.ETag, bad.Revision), (batch.Unreadable[0].ETag, batch.Unreadable[0].Revision));
        Assert.Equal("2", (await skipping.WatchAsync(start).SelectMany(each => each.Changes).FirstAsync()).Key);
        Assert.True((await strict.DeleteAsync(bad.Id, bad.ETag)).Succeeded);
        Assert.Single((await strict.GetPageAsync()).Items);
    }

    [Fact]
    public async Task A_page_passes_a_key_that_is_not_text()
    {
        await Store.PutAsync((byte[])[.. "c/1"u8, 0xFF], "1"u8.ToArray());
        await Store.PutJsonAsync("c/2", 2);

        JsonPage<int> first = await Items<int>(Skipping).GetPageAsync(1);

        await AssertRefusedAsync<JsonException>("632F31FF", () => Items<int>().GetPageAsync());
        Assert.Equal([.. "c/1"u8, 0xFF], Assert.Single(first.Unreadable).Key.ToArray());
        Assert.Equal(2, Assert.Single((await Items<int>().GetPageAsync(1, first.ContinuationToken)).Items).Value);
    }

    private sealed record Counted(int N, DayOfWeek Day)
    {
        public int N { get; } = N >= 0 ? N : throw new ArgumentOutOfRangeException(nameof(N));
    }
}
