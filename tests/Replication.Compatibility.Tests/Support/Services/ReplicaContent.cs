using System.Security.Cryptography;
using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support.Services;

/// <summary>The kinds of line in a <see cref="ReplicaContent"/>. Older levels and copies have only some.</summary>
[Flags]
internal enum Parts
{
    Values = 1,
    Positions = 2,
    Versions = 4,
    Revisions = 8,
    Leases = 16,
    History = 32,
    Streams = 64,
    Cursors = 128,
    Indexes = 256,
    All = 511,
}

/// <summary>Lists what all stores and logs of one node hold, as lines that start with their part.</summary>
internal sealed class ReplicaContent(Parts parts)
{
    private static readonly ReadConsistency Local = ReadConsistency.ConsistentPrefix;

    private readonly List<string> _lines = [];

    /// <summary>Reads once the node has applied everything that is committed.</summary>
    public static async Task<List<string>> ReadAsync(ReplicaHost host, Parts parts)
    {
        await Task.WhenAll(host.Groups.Select(async group => await host.ReadBarrierAsync(group)));
        ReplicaContent content = new(parts);
        foreach (IKeyValueStore store in StoresOf(host))
        {
            await content.AddAsync(store);
        }

        foreach (IReplicatedLog log in LogsOf(host))
        {
            await content.AddAsync(log);
        }

        return content._lines;
    }

    public static List<string> Only(List<string> lines, Parts parts) =>
        lines.FindAll(line => parts.HasFlag(Enum.Parse<Parts>(line.Split(' ')[0])));

    public static IEnumerable<IKeyValueStore> StoresOf(ReplicaHost host) =>
        NamesOf(host, GroupKind.KeyValueStore).Select(host.OpenStore);

    public static IEnumerable<IReplicatedLog> LogsOf(ReplicaHost host) =>
        NamesOf(host, GroupKind.ReplicatedLog).Select(host.OpenLog);

    private static IEnumerable<string> NamesOf(ReplicaHost host, GroupKind kind) => host.ListGroups()
        .Where(group => group.Kind == kind).Select(group => group.Status.Name).Order(StringComparer.Ordinal);

    private static string Text(KeyValueItem item) => $"{item.KeyAsString()}={Text(item.Value)}";

    private static string Text(ReadOnlyMemory<byte> bytes) =>
        $"{bytes.Length}:{Convert.ToHexString(SHA256.HashData(bytes.Span), 0, 8)}";

    private void Add(Parts part, string line)
    {
        if (parts.HasFlag(part))
        {
            _lines.Add($"{part} {line}");
        }
    }

    private async Task AddAsync(IKeyValueStore store)
    {
        KeyValueItem[] items = await store.EnumerateAsync("", Local).ToArrayAsync();
        foreach (KeyValueItem item in items)
        {
            string key = $"{store.Name} {item.KeyAsString()}";
            Add(Parts.Values, $"{store.Name} {Text(item)}");
            Add(Parts.Versions, $"{key} {item.Version.Value}");
            Add(Parts.Revisions, $"{key} {item.CreateRevision} {item.ModRevision} {item.ChangeCount} {item.LeaseId}");
            if (parts.HasFlag(Parts.Leases) && item.LeaseId != 0)
            {
                LeaseInfo lease = (await store.GetLeaseAsync(item.LeaseId))!.Value;
                Add(Parts.Leases, lease.ExpiresAt is { } end ? $"{key} {end:O}" : $"{key} {lease.Ttl}");
            }
        }

        if (parts.HasFlag(Parts.History) && items.Length > 0)
        {
            ChangeQuery all =
                new(KeyRange.All) { FromRevision = items.Min(item => item.CreateRevision), IncludePrevious = true };
            foreach (KeyValueChange change in (await store.ReadChangesAsync(all)).Changes)
            {
                Add(Parts.History, $"{store.Name} {change.Revision} {change.Timestamp.Value} {change.IsDelete} "
                    + $"{Text(change.Item)} {Text(change.Previous ?? default)}");
            }
        }

        foreach (IndexInfo index in parts.HasFlag(Parts.Indexes) ? (await store.ListIndexesAsync()).Indexes : [])
        {
            KeyValuePage entries = await store.ReadIndexAsync(new(index.Definition));
            Add(Parts.Indexes, $"{store.Name} {index.Definition.Id} {index.Definition.IsUnique} {index.State} "
                + string.Join(',', entries.Items.Select(item => item.KeyAsString())));
        }
    }

    private async Task AddAsync(IReplicatedLog log)
    {
        LogInfo info = await log.GetInfoAsync(Local);
        Add(Parts.Streams, $"{log.Name} {info.SizeBytes} {info.Retention.MaxAge} {info.Retention.MaxBytes}");
        foreach (LogConsumerInfo consumer in info.Consumers)
        {
            Add(Parts.Streams, $"{log.Name} {consumer.Name} {consumer.Cursor.Position} {consumer.Lag}");
            Add(Parts.Cursors, $"{log.Name} {consumer.Name} {consumer.Cursor} {consumer.ActiveInstance}");
        }

        await foreach (LogRecord record in log.ReadAsync(info.FirstPosition, Local))
        {
            Add(Parts.Values, $"{log.Name} {Text(record.Value)} "
                + string.Concat(record.Headers.Where(header => header.Key != "replication-import")));
            Add(Parts.Positions, $"{log.Name} {record.Position} {record.Timestamp.Value}");
            Add(Parts.Cursors, $"{log.Name} {record.Cursor}");
        }
    }
}
