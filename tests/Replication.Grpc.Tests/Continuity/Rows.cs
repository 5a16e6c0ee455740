using Replication.Backup;
using Replication.Geo;
using Replication.Hosting;
using static Replication.Grpc.Tests.Continuity.Scene;
using Check = System.Func<System.Threading.Tasks.Task<string>>;

namespace Replication.Grpc.Tests.Continuity;

/// <summary>Each method brings one thing to life, and returns the check that says what an event did to it. A check
/// fails the test if the thing continues incorrectly.</summary>
/// <param name="scene">The clusters.</param>
/// <param name="isRecent">Whether the thing comes too late for the copy that a lossy event keeps.</param>
internal sealed class Rows(Scene scene, bool isRecent)
{
    public static readonly TimeSpan Ttl = TimeSpan.FromMinutes(20);
    public static readonly TimeSpan Age = TimeSpan.FromMinutes(1);

    private const string Continues = "Continues";

    private IKeyValueStore Store => scene.Store;

    private string Tag => isRecent ? "recent" : "old";

    public async Task<Check> WatchAsync()
    {
        string key = $"watched/{Tag}";
        StorePosition position = (await PutAsync(key, "before")).Position;
        var watch = Store.WatchAsync(new ChangeQuery(KeyRange.Key(key)).ContinueAfter(position)).GetAsyncEnumerator();
        scene.Owned.Add(watch);

        // The recent reader runs through the event. The old one resumes from its saved position afterwards.
        Assert.True(!isRecent || await watch.MoveNextAsync());
        return async () =>
        {
            await PutAsync(key, "after");
            do
            {
                Assert.True(await watch.MoveNextAsync());
            }
            while (watch.Current.Changes.Count == 0);
            Assert.Equal("after", watch.Current.Changes[0].Item.ValueAsString());
            Assert.Equal("before", await Store.GetStringAsync(key, ReadConsistency.Snapshot(position.Revision)));
            return Continues;
        };
    }

    public async Task<Check> SubscriptionAsync()
    {
        long position = await RetryAsync(() => scene.Log.AppendStringAsync(Tag));
        LogCursor cursor = (await scene.Log.ReadAsync(position).FirstAsync()).Cursor;
        var records = (isRecent ? scene.Log.SubscribeAsync(position) : scene.Log.SubscribeAfterAsync(cursor))
            .GetAsyncEnumerator();
        scene.Owned.Add(records);
        Assert.True(!isRecent || await records.MoveNextAsync());
        return async () =>
        {
            LogRecord[] log = await scene.Log.ReadAsync(position).ToArrayAsync();
            foreach (LogRecord expected in log[1..])
            {
                Assert.True(await records.MoveNextAsync());
                Assert.Equal(expected.Cursor, records.Current.Cursor);
            }

            Assert.Equal(Tag, log[0].ReadString());
            return Continues;
        };
    }

    public async Task<Check> ConsumerAsync()
    {
        // Both consumers are old enough for every copy. Only the commit of the recent one is not.
        await ClaimAsync("recent");
        LogConsumerClaim claim = await ClaimAsync(Tag);
        long position = await RetryAsync(() => scene.Log.AppendStringAsync("handled"));
        LogCursor handled = (await scene.Log.ReadAsync(position).FirstAsync()).Cursor;
        Assert.True(await RetryAsync(() => scene.Log.CommitConsumerAsync(claim, handled).AsTask()));

        // A standby that has this record must have the commit too.
        await RetryAsync(() => scene.Log.AppendStringAsync("pending"));
        return async () =>
        {
            bool isValid =
                await RetryAsync(() => scene.Log.CommitConsumerAsync(claim, handled, release: true).AsTask());
            LogCursor? stored = (await RetryAsync(() => scene.Log.GetInfoAsync().AsTask()))
                .Consumers.SingleOrDefault(consumer => consumer.Name == Tag)?.Cursor;
            List<LogCursor> delivered = [];
            LogConsumerOptions options = new() { StopAtEnd = true, ClaimTimeout = Ttl };
            await scene.Log.CreateConsumer(Tag, options).RunAsync((record, _) =>
            {
                delivered.Add(record.Cursor);
                return ValueTask.CompletedTask;
            });
            LogRecord[] rest = await scene.Log.ReadAfterAsync(stored ?? default).ToArrayAsync();
            Assert.Equal(rest.Select(record => record.Cursor), delivered.Distinct());
            if (stored == handled)
            {
                return isValid ? Continues : "Claims again";
            }

            Assert.False(isValid);
            Assert.Equal(claim.Cursor, stored ?? claim.Cursor);
            return stored is null ? "Starts over" : "Rewinds";
        };

        Task<LogConsumerClaim> ClaimAsync(string name) =>
            RetryAsync(async () => (await scene.Log.ClaimConsumerAsync(name, "first", Ttl, LogStart.End))!);
    }

    public async Task<Check> SessionTokenAsync()
    {
        SessionToken token = (await PutAsync($"session/{Tag}", "mine")).SessionToken;
        return async () =>
        {
            Assert.Equal("mine", await Store.GetStringAsync($"session/{Tag}", ReadConsistency.Session(token)));
            return Continues;
        };
    }

    public async Task<Check> LeaseAsync()
    {
        long lease = await GrantAsync();
        await PutAsync($"leased/{Tag}", "v", lease);
        return async () =>
        {
            Assert.True(await GrantAsync() > lease, "A lease id went back.");
            await PutAsync($"leased/{Tag}/more", "v", lease);
            Assert.Equal("v", await Store.GetStringAsync($"leased/{Tag}"));
            return await TimeLeftAsync(lease, "Keeps its time");
        };
    }

    public async Task<Check> KeyTtlAsync()
    {
        string key = $"expiring/{Tag}";
        await RetryAsync(() => Store.PutStringAsync(key, "v", Ttl));
        long lease = (await Store.GetExpiryAsync(key)).Lease!.Value.Id;
        return async () =>
            await Store.GetStringAsync(key) is null ? "Key absent" : await TimeLeftAsync(lease, "Runs on");
    }

    public async Task<Check> LockAsync()
    {
        LockHandle held = await RetryAsync(() => Store.AcquireLockAsync(Tag, Ttl));

        // A lock's own handle keeps real time, so one with the scene's clock stands in for it.
        LeaseHandle handle = await RetryAsync(() => LeaseHandle.OpenAsync(Store, Ttl, scene.Time));
        scene.Owned.AddRange([held, handle]);
        return async () =>
        {
            bool isHeld = (await Store.CommitAsync(new KeyValueTransaction().If(held.Guard))).Succeeded;
            if (isHeld)
            {
                Assert.Null(await Store.TryAcquireLockAsync(Tag));
                await held.ReleaseAsync();
            }

            await using LockHandle next = await Store.AcquireLockAsync(Tag);
            Assert.True(next.FencingToken > held.FencingToken, $"{next.FencingToken} follows {held.FencingToken}.");
            return !isHeld ? "`Guard` fails" : handle.Lost.IsCancellationRequested ? "`Lost` fires" : "Held";
        };
    }

    public async Task<Check> CatalogEntryAsync()
    {
        StoreInfo entry = await RetryAsync(() => scene.Primary.Client.CreateStoreAsync(Tag));
        return async () =>
        {
            ReplicationClient client = scene.Primary.Client;
            if ((await client.ListStoresAsync()).SingleOrDefault(store => store.Name == Tag) is not { } listed)
            {
                await Assert.ThrowsAsync<GroupNotFoundException>(() => client.KeyValueStore(Tag).GetStringAsync("k"));
                return "Not listed";
            }

            await RetryAsync(() => client.KeyValueStore(Tag).PutAsync("k", "v"));
            Assert.True(listed.IsInCatalog);
            Assert.True(listed == entry || !await client.DeleteStoreAsync(Tag, entry.Id));
            return listed == entry ? "Listed" : "New id";
        };
    }

    public async Task<Check> BackupChainAsync()
    {
        await RetryAsync(() => scene.Primary.Client.BackupAsync(scene.Backups));
        return async () =>
        {
            long revision = (await PutAsync("backed-up", "v")).Revision;
            BackupInfo backup = await scene.Primary.Client.BackupAsync(
                scene.Backups, new() { Incremental = true, Groups = [StoreName] });
            var restored = await BackupArchive.RestoreAsync(
                scene.Backups, new Hosting.InMemoryFileSystem(), Guid.NewGuid(),
                new(new(1), new("http://127.0.0.1:1")), new() { Backup = backup.Number });
            Assert.Equal((true, revision), (backup.Groups[0].IsIncremental, restored[0].Position.Revision));
            return Continues;
        };
    }

    public async Task<Check> LinkAsync()
    {
        await scene.CopyAsync();
        return async () =>
        {
            string[] outcomes = await Task.WhenAll(RepairAsync(StoreName), RepairAsync(LogName));
            await scene.CopyAsync();
            Assert.Equal(await DumpAsync(scene.Primary.Client), await DumpAsync(scene.Standby.Client));
            return Assert.Single(outcomes.Distinct());
        };
    }

    private static async Task<string[]> DumpAsync(ReplicationClient client)
    {
        ReadConsistency fresh = ReadConsistency.BoundedStaleness(TimeSpan.FromMilliseconds(1));
        return await client.KeyValueStore(StoreName).EnumerateAsync("", fresh)
            .Select(item => $"{item.KeyAsString()} {item.ModRevision}")
            .Concat(client.ReplicatedLog(LogName).ReadAsync(1, fresh).Select(record => $"{record.Cursor}"))
            .ToArrayAsync();
    }

    // Waits until the link has copied everything or shows a fault, and then does what the manual says.
    private async Task<string> RepairAsync(string group)
    {
        GroupLinks links = scene.Standby.Client.Links(group);
        GeoStatus status = await links.GetStatusAsync();
        if ((await scene.Primary.Client.Links(group).GetStatusAsync()).Links.Count > 0)
        {
            await Wait.UntilAsync(async () =>
                (status = await links.GetStatusAsync()).Role == GeoRole.Fenced || await scene.IsCopiedAsync(group));
            if (status.Role != GeoRole.Fenced)
            {
                return Continues;
            }

            Assert.NotNull(await RetryAsync(() => links.FailbackAsync(Link)));
            return "`Fenced`: `link failback`";
        }

        await Wait.UntilAsync(async () => (await links.GetStatusAsync()).Links[0].Error is not null);
        LinkUpdate update = new(Link) { Source = scene.Primary.Address };
        try
        {
            Assert.Null(await RetryAsync(() => links.UpdateAsync(update)));
            return "Stops: `link update`";
        }
        catch (LinkException error) when (error.Error == LinkError.Diverged)
        {
            Assert.NotNull(await RetryAsync(() => links.UpdateAsync(update with { DiscardDivergentWrites = true })));
            return "`Diverged`: `link update --yes`";
        }
    }

    private async Task<string> TimeLeftAsync(long lease, string otherwise)
    {
        TimeSpan used = Ttl - (await Store.GetLeaseAsync(lease))!.Value.Remaining;
        Assert.InRange(used, TimeSpan.Zero, Ttl / 2);

        // Only an old lease has used enough time to show a restart. A recent one must merely be there.
        return !isRecent && used < Age / 2 ? "Restarts" : otherwise;
    }

    private Task<long> GrantAsync() => RetryAsync(async () => (await Store.GrantLeaseAsync(Ttl)).Id);

    private Task<TransactionResult> PutAsync(string key, string value, long lease = 0) =>
        RetryAsync(() => Store.PutAsync(key, value, leaseId: lease));
}
