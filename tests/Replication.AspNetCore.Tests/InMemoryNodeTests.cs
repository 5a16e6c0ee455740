using System.Net;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace Replication.AspNetCore.Tests;

public sealed class InMemoryNodeTests : Applications
{
    private const int Limit = 180_000;
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(1);
    private readonly FakeTimeProvider _time = new();

    [Fact(Timeout = Limit)]
    public async Task Web_applications_run_side_by_side()
    {
        // snippet: factory
        var time = new FakeTimeProvider();
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(
            web => web.ConfigureServices(services => services.UseIsolatedReplicationNode(time)));
        using HttpClient http = factory.CreateClient();

        Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync("/orders/1")).StatusCode);
        await http.PutAsJsonAsync("/orders/1", new { Item = "tea", Quantity = 2 });
        Assert.Contains("tea", await http.GetStringAsync("/orders/1"));
        // end

        Assert.Contains("orders", await http.GetStringAsync("/replication/dashboard/state"));

        await using var second = new WebApplicationFactory<Program>().WithWebHostBuilder(
            web => web.ConfigureServices(services => services.UseInMemoryReplicationNode()));
        using HttpClient other = second.CreateClient();
        Assert.Equal(HttpStatusCode.NotFound, (await other.GetAsync("/orders/1")).StatusCode);
    }

    [Fact(Timeout = Limit)]
    public async Task Keys_expire_exactly_when_the_clock_says()
    {
        IKeyValueStore store = Store(await StartInMemoryAsync());
        Random random = new(1);
        for (int round = 0; round < 100; round++)
        {
            TimeSpan ttl = TimeSpan.FromSeconds(1 << random.Next(25));
            if (round % 3 == 0)
            {
                await store.PutUntilAsync("key", "value", _time.GetUtcNow() + ttl);
            }
            else
            {
                await store.PutStringAsync("key", "value", ttl);
            }

            _time.Advance(ttl - Moment);
            Assert.Equal("value", await store.GetStringAsync("key"));
            _time.Advance(Moment);
            Assert.False(round % 2 == 0 ? (await store.GetAsync("key")).Found : await store.DeleteAsync("key"));
        }
    }

    [Fact(Timeout = Limit)]
    public async Task One_jump_expires_thousands_of_keys_and_wakes_a_watcher()
    {
        IKeyValueStore store = Store(await StartInMemoryAsync());

        // Both jumps stay within MaxHistoryAge, or the trim would race with the watcher that reads the deletes.
        TimeSpan ttl = TimeSpan.FromMinutes(10);
        await Task.WhenAll(Enumerable.Range(0, 3000).Select(i => store.PutStringAsync($"{i}", "", ttl)));
        TransactionResult last = await store.PutAsync("last", "", 2 * ttl);

        _time.Advance(ttl);
        Assert.Equal(1, await store.CountAsync());
        Task<KeyValueChange> change = store.WatchKeyAsync("last", last.Revision + 1).FirstAsync().AsTask();
        _time.Advance(ttl);
        Assert.True((await change).IsDelete);
    }

    [Fact(Timeout = Limit)]
    public async Task Nothing_waits_for_a_clock_that_stands_still()
    {
        IHost app = await StartInMemoryAsync();

        await Node(app).WaitForLeadershipAsync("orders");
        await ReadyAsync(app);
        foreach (int callers in (int[])[200, 1])
        {
            await Task.WhenAll(Enumerable.Range(0, callers).Select(i => Store(app).PutStringAsync($"{i}", "")));
            await Task.WhenAll(Enumerable.Range(0, callers).Select(i => Store(app).GetStringAsync($"{i}")));
        }

        await (await Store(app).AcquireLockAsync("job")).DisposeAsync();
        await Node(app).Host.CreateStoreAsync("later");
        await Node(app).Host.KeyValueStore("later").PutStringAsync("a", "b");
        Assert.True(await Node(app).Host.DeleteStoreAsync("later"));
        await app.StopAsync();

        Assert.Empty(Directory.GetFileSystemEntries(Root.Path));
    }

    private async Task<IHost> StartInMemoryAsync()
    {
        IHost app = Build(
            $"{SettingsOf(2)} Host:CommitRule=copies=3 Transport:CertificateFiles:CertificatePath=missing.pem "
            + "Host:EncryptionKey=missing.key",
            (services, section) =>
                services.UseIsolatedReplicationNode(_time).AddReplicationNode(section).AddKeyValueStore("orders"));
        await app.StartAsync();
        return app;
    }
}
