using System.Text;
using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support;

/// <summary>The groups of a fixture, and a round of writes to all of them.</summary>
internal static class FixtureWrites
{
    public static readonly string[] Stores = ["kv", "recreated", "placed"];
    public static readonly string[] Logs = ["log", "placed-log"];

    private static readonly TimeSpan Year = TimeSpan.FromDays(365);

    // An import compares deadlines with the real clock.
    private static readonly DateTimeOffset Deadline = FixtureNodes.Date.AddYears(70);

    // These fall into different partitions.
    private static readonly string[] Tags = ["{order-7}", "{users/ada}"];

    public static async Task CreateGroupsAsync(ReplicaHost host, int replicas)
    {
        // The second store of a name has a higher epoch.
        await host.CreateStoreAsync("recreated");
        await host.OpenStore("recreated").PutAsync("deleted with its store", "");
        await host.DeleteStoreAsync("recreated");
        await host.CreateStoreAsync("recreated");
        await host.CreateStoreAsync("placed", GroupKind.KeyValueStore, new StoreLayout { Replicas = replicas });
        await host.CreateStoreAsync("placed-log", GroupKind.ReplicatedLog, new StoreLayout { Replicas = replicas });
        StoreLayout partitioned = new() { Replicas = replicas, Partitions = 2 };
        await host.CreateStoreAsync("shop", GroupKind.KeyValueStore, partitioned);
        await host.CreateStoreAsync("events", GroupKind.ReplicatedLog, partitioned);
    }

    /// <summary>Adds data, and changes what the previous round wrote. Rounds count from 1.</summary>
    public static async Task WriteAsync(ReplicaHost host, int round)
    {
        PartitionedStore shop = await host.OpenPartitionedStoreAsync("shop");
        PartitionedLog events = await host.OpenPartitionedLogAsync("events");
        await Task.WhenAll(
        [
            .. Stores.Select(name => WriteAsync(host.OpenStore(name), name, round)),
            .. Tags.Select(tag => WriteAsync(shop.PartitionFor(tag), tag, round)),
            .. Logs.Select(name => WriteAsync(host.OpenLog(name), name, round)),
            .. Tags.Select(tag => WriteAsync(events.PartitionFor(tag), tag, round)),
        ]);
        await Task.WhenAll(Tags.Select(tag => events.AppendStringAsync(tag, $"keyed {round}")));
    }

    public static async Task WriteAsync(IKeyValueStore store, string prefix, int round)
    {
        long lease = (await store.GrantLeaseAsync(Year)).Id;
        (await store.CommitAsync(new KeyValueTransaction().Then(
            TxnOperation.Put($"{prefix}/binary/{round}", new byte[] { 0, 255, (byte)round }),
            TxnOperation.Put($"{prefix}/leased/{round}", "größe", leaseId: lease),
            TxnOperation.Put($"{prefix}/ttl/{round}", "", Year),
            TxnOperation.Put($"{prefix}/newest/{round}", $"{round}"),
            TxnOperation.PutUntil($"{prefix}/deadline/{round}", "due", Deadline.AddDays(round)),
            TxnOperation.Increment($"{prefix}/counter", round)))).EnsureCommitted();
        await store.DeleteAsync($"{prefix}/newest/{round - 1}");
        await store.PersistAsync($"{prefix}/ttl/{round - 1}");
        await store.ExpireAtAsync($"{prefix}/binary/{round - 1}", Deadline);
    }

    public static async Task WriteAsync(IReplicatedLog log, string prefix, int round)
    {
        Dictionary<string, string> headers = new() { ["type"] = $"größe {round}", ["empty"] = "" };
        LogMessage[] batch = [new(Encoding.UTF8.GetBytes($"{prefix} {round}"), headers), new(new byte[] { 0, 255 })];
        (await log.AppendBatchAsync(batch)).EnsureCommitted();
        await log.SetRetentionAsync(new() { MaxAge = Year + TimeSpan.FromDays(round), MaxBytes = 1L << 32 });
        LogCursor end = await log.SeekAsync(LogStart.End);
        foreach (string name in (string[])["mailer", $"claimed-{round}"])
        {
            LogConsumerClaim? claim = await log.ClaimConsumerAsync(name, "writer", TimeSpan.FromDays(1));
            await log.CommitConsumerAsync(claim!, end, release: name == "mailer");
        }

        await log.AppendStringAsync($"unread {round}");
        (await log.TrimAsync(round)).EnsureCommitted();
    }
}
