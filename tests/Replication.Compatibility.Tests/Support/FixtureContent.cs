using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support;

/// <summary>Everything that the stores and logs hold, as lines of text.</summary>
/// <param name="Values">What an export keeps.</param>
/// <param name="Metadata">What a backup also keeps.</param>
/// <param name="Identities">What only a data directory keeps.</param>
internal sealed record FixtureContent(List<string> Values, List<string> Metadata, List<string> Identities)
{
    /// <summary>Reads through one node, which uses its own replicas where it has any.</summary>
    public static async Task<FixtureContent> ReadAsync(ReplicaHost host)
    {
        FixtureContent content = new([], [], []);
        foreach (StoreInfo store in await host.ListStoresAsync())
        {
            content.Metadata.Add($"{store.Name} {store.Kind} {store.IsInCatalog} {store.Replicas} {store.Partitions}");
            content.Identities.Add($"{store.Name} {store.Id}");
        }

        foreach (IKeyValueStore store in await OpenStoresAsync(host))
        {
            await content.AddAsync(store);
        }

        foreach (IReplicatedLog log in await OpenLogsAsync(host))
        {
            await content.AddAsync(log);
        }

        return content;
    }

    public static async Task<IKeyValueStore[]> OpenStoresAsync(ReplicaHost host) =>
        [.. FixtureWrites.Stores.Select(host.OpenStore), .. (await host.OpenPartitionedStoreAsync("shop")).Partitions];

    public static async Task<IReplicatedLog[]> OpenLogsAsync(ReplicaHost host) =>
        [.. FixtureWrites.Logs.Select(host.OpenLog), .. (await host.OpenPartitionedLogAsync("events")).Partitions];

    public static async Task<List<string>> ReadPlacementAsync(ReplicaHost host)
    {
        ClusterPlacement placement = await host.Cluster.GetPlacementAsync();
        return
        [
            $"{placement.CompletedMoves} moves",
            .. placement.Nodes.Select(node => $"{node.Id} {node.Role} {node.IsDraining}"),
            .. placement.Groups.Select(group => $"{group.Group} {group.Replicas} {string.Join(',', group.Nodes)}"),
        ];
    }

    private static string Text(KeyValueItem item) => $"{item.KeyAsString()}={Convert.ToHexString(item.Value.Span)}";

    private async Task AddAsync(IKeyValueStore store)
    {
        KeyValuePage page = await store.ReadRangeAsync(new(KeyRange.All));
        Dictionary<long, LeaseInfo> leases =
            (await store.ListLeasesAsync()).ToDictionary(summary => summary.Lease.Id, summary => summary.Lease);
        foreach (KeyValueItem item in page.Items)
        {
            LeaseInfo? lease = item.LeaseId == 0 ? null : leases[item.LeaseId];
            string key = $"{store.Name} {Text(item)}";
            Values.Add($"{key} {lease is not null} {lease?.ExpiresAt:O}");
            Metadata.Add($"{key} {item.CreateRevision} {item.ModRevision} {item.ChangeCount} {item.LeaseId} "
                + (lease?.ExpiresAt is null ? lease?.Ttl : null));
            Identities.Add($"{key} {item.Version.Value}");
        }

        Identities.Add($"{store.Name} at {page.Revision} with {leases.Count} leases");

        // etcd's clients compact "kv", so EtcdGateway reads its history.
        if (store.Name != "kv")
        {
            ChangeQuery all = new(KeyRange.All)
            {
                FromRevision = page.Items.Min(item => item.CreateRevision),
                IncludePrevious = true,
            };
            Metadata.AddRange((await store.ReadChangesAsync(all)).Changes.Select(change =>
                $"{store.Name} {change.Revision} {change.Timestamp.Value} {change.IsDelete} {Text(change.Item)} "
                + Text(change.Previous ?? default)));
        }
    }

    private async Task AddAsync(IReplicatedLog log)
    {
        LogInfo info = await log.GetInfoAsync();
        Metadata.Add($"{log.Name} {info.SizeBytes} {info.Retention.MaxAge} {info.Retention.MaxBytes}");
        foreach (LogConsumerInfo consumer in info.Consumers)
        {
            Metadata.Add($"{log.Name} {consumer.Name} {consumer.Cursor.Position} {consumer.Lag}");
            Identities.Add($"{log.Name} {consumer.Name} {consumer.Cursor} {consumer.ActiveInstance}");
        }

        await foreach (LogRecord record in log.ReadAsync(info.FirstPosition))
        {
            Values.Add($"{log.Name} {Convert.ToHexString(record.Value.Span)} "
                + string.Concat(record.Headers.Where(header => header.Key != "replication-import")));
            Metadata.Add($"{log.Name} {record.Position} {record.Timestamp.Value}");
            Identities.Add($"{log.Name} {record.Cursor}");
        }
    }
}
