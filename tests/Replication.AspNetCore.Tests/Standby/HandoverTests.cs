using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests.Standby;

[Trait("Size", "Large")]
public sealed class HandoverTests : Regions
{
    private static readonly RangeQuery JobLocks = new(KeyRange.Prefix("_locks/job:"));

    // The second collection's relay waits for the first one's lock, as that of another instance would.
    public HandoverTests() => Program = node => node.Services.AddSingletonJob<Reporter>(null, "Reporter")
        .AddLogConsumer<Mailer>(null, "Mailer")
        .AddJsonCollection<Order>("orders", "orders/", outbox: "events")
        .AddJsonCollection<string>("orders", "notes/", outbox: "events").AddKeyValueCache()
        .AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_switchover_moves_the_work_without_waiting_for_a_lease(bool forwards)
    {
        Options = options => options.Host.Standby.ForwardToPrimary = forwards;
        (WebApplication east, WebApplication west) = await StartBothAsync();
        KeyValueItem[] locks = await WorkAsync(east, west);
        Assert.DoesNotContain(Seen, line => line.StartsWith(West));

        await StandbyOf(west).SwitchoverAsync();

        Assert.Contains("east saved True", Seen);
        Assert.Empty((await LocksAsync(west)).Select(LeaseOf).Intersect(locks.Select(LeaseOf)));
        await PlaceAsync(west, "2");
        await SeenAsync("west reports");
        await SeenAsync("west mailed 2");
        await UntilAsync(async () => await IsAsync(west, "primary") && !await IsAsync(east, "primary"));
        await ReadyAsync(east);
        Assert.Equal(["east mailed 1", "west mailed 2"], Seen.Where(line => line.Contains("mailed")));
        Assert.Single(Seen, "east reports");

        // These are the failures of relays and jobs. A consumer may warn once while its log takes the new role.
        Assert.DoesNotContain(
            Get<LoggedEvents>(east).Problems.Concat(Get<LoggedEvents>(west).Problems),
            problem => problem.Id is 3746 or 3790 or 4031 or 4032);
        Assert.DoesNotContain(Get<LoggedEvents>(east).Problems, problem => problem.Text.Contains("accept writes"));
    }

    [Fact]
    public async Task A_failover_keeps_the_copied_locks_and_what_the_library_reads()
    {
        Routes = app => app.MapReplicationDashboard().AllowAnonymous();
        (WebApplication east, WebApplication west) = await StartBothAsync();
        byte[] cookie = east.Services.GetDataProtector("cookie").Protect([1]);
        await Get<IDistributedCache>(east).SetStringAsync("cart", "tea");
        LockHandle held = await Store(east).AcquireLockAsync("own", Waiting.Hour);
        await Store(east).PutAsync("config/Currency", "EUR");
        KeyValueItem[] locks = await WorkAsync(east, west);
        await UntilAsync(() => west.Configuration["Currency"] == "EUR");
        await PassesAsync(CheckReadsAsync);
        await Assert.ThrowsAsync<NotPrimaryException>(() => Get<IDistributedCache>(west).SetStringAsync("cart", ""));

        await StandbyOf(west).FailoverAsync();

        await CheckReadsAsync();
        await Get<IReplicatedLog>(west).AppendJsonAsync(new Order("2"));
        await SeenAsync("west mailed 2");
        await UntilAsync(async () => !await IsAsync(east, "primary"));
        await ReadyAsync(east);
        Assert.False(await held.ReleaseAsync());
        Assert.Null(await Store(west).TryAcquireLockAsync("own"));

        // The jobs wait for the leases of the former holders, which would last up to 15 s.
        await PlaceAsync(west, "3");
        await Task.WhenAll(locks.Select(item => Store(west).RevokeLeaseAsync(item.LeaseId).AsTask()));
        await SeenAsync("west reports");
        await SeenAsync("west mailed 3");
        await Store(west).PutAsync("config/Currency", "CHF");
        await UntilAsync(() => west.Configuration["Currency"] == "CHF");

        async Task CheckReadsAsync()
        {
            using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
            Assert.Equal([1], west.Services.GetDataProtector("cookie").Unprotect(cookie));
            Assert.Equal("tea", await Get<IDistributedCache>(west).GetStringAsync("cart"));
            Assert.Contains("orders", await http.GetStringAsync($"{west.Urls.Single()}/replication/dashboard/state"));
        }
    }

    private static long LeaseOf(KeyValueItem item) => item.LeaseId;

    private static async Task<KeyValueItem[]> LocksAsync(IHost app) =>
        await Store(app).EnumerateAsync(JobLocks, ReadConsistency.ConsistentPrefix).ToArrayAsync();

    private static async Task PlaceAsync(IHost app, string id) =>
        await Get<JsonCollection<Order>>(app).AddAsync(id, new(id), [OutboxEvent.Create("placed", new Order(id))]);

    // Returns the locks of the job and of the relays, once the standby has them.
    private async Task<KeyValueItem[]> WorkAsync(IHost primary, IHost standby)
    {
        await PlaceAsync(primary, "1");
        await SeenAsync("east mailed 1");
        await SeenAsync("east reports");
        await UntilAsync(async () => await Store(primary).CountAsync("_outbox/") == 0);
        return await ForAsync(() => LocksAsync(standby), locks => locks.Length == 3);
    }
}
