using System.Text.Json.Nodes;
using Replication.Cli.Settings;
using Replication.Raft.Primitives;

namespace Replication.Cli.Output;

/// <summary>Formats the results of a store for <c>--json</c>.</summary>
/// <remarks>Lease ids and timestamps are strings, because jq and JavaScript round integers above 2^53.</remarks>
internal static class ResultJson
{
    public static JsonObject Of(KeyValueItem item, bool keyOnly = false, bool hasRevisions = true)
    {
        JsonObject json = new() { DataText.Property("key", item.Key.Span) };
        if (!keyOnly)
        {
            json.Add(DataText.Property("value", item.Value.Span));
        }

        json["version"] = item.Version.Value;
        if (hasRevisions)
        {
            json["createRevision"] = item.CreateRevision;
            json["modRevision"] = item.ModRevision;
            json["changeCount"] = item.ChangeCount;
        }

        return json.WithLease(item.LeaseId);
    }

    public static JsonObject Of(byte[] key, KeyValueReadResult read, SessionTokens session)
    {
        KeyValueItem item = new()
        {
            Key = key,
            Value = read.Value,
            Version = read.Version,
            CreateRevision = read.CreateRevision,
            ModRevision = read.ModRevision,
            ChangeCount = read.ChangeCount,
            LeaseId = read.LeaseId,
        };
        JsonObject json =
            read.Found ? Of(item, hasRevisions: read.Revision > 0) : new() { DataText.Property("key", key) };
        json["found"] = read.Found;
        return json.ServedBy(read.Node, read.Level, read.Staleness).At(read.Position, session);
    }

    public static JsonObject Of(KeyValueWriteResult write, SessionTokens session)
    {
        JsonObject json = Committed(write.Durability, write.Node);
        json["version"] = write.Id.Index.Value;
        return json.At(write.Position, session);
    }

    public static JsonObject Of(TransactionResult write, SessionTokens session) =>
        Committed(write.Durability, write.Node).At(write.Position, session);

    /// <summary>Adds what one operation of a transaction read or did.</summary>
    public static JsonObject With(this JsonObject json, TxnOperation operation, TxnOperationResult result)
    {
        switch (operation.Kind)
        {
            case TxnOperationKind.Get or TxnOperationKind.GetRange:
                json["count"] = result.Count;
                json["items"] = new JsonArray([.. result.Items.Select(i => Of(i, operation.Query?.KeysOnly ?? false))]);
                break;
            case TxnOperationKind.Delete or TxnOperationKind.DeleteRange:
                json["deleted"] = result.Count;
                break;
            case TxnOperationKind.SetExpiry:
                json["found"] = result.Count > 0;
                break;
            case TxnOperationKind.Increment:
                json["value"] = result.Number;
                break;
        }

        if (operation.Query is not null)
        {
            json["hasMore"] = result.HasMore;
        }

        return json.WithLease(result.LeaseId);
    }

    public static JsonObject ServedBy(this JsonObject json, NodeId node, ReadLevel level, TimeSpan? staleness = null)
    {
        json["node"] = node.Value;
        json["consistency"] = NameOf(level);
        if (staleness is { } bound)
        {
            json["stalenessMs"] = Math.Ceiling(bound.TotalMilliseconds);
        }

        return json;
    }

    /// <summary>Adds a position. Its token includes the caller's, so a script needs to keep only the latest.</summary>
    public static JsonObject At(this JsonObject json, StorePosition position, SessionTokens? session = null)
    {
        json["revision"] = position.Revision;
        json["timestamp"] = $"{position.Timestamp.Value}";
        json["sessionToken"] = (session ?? SessionTokens.None).TextWith(position);
        return json;
    }

    /// <summary>Starts with the partition, if there is one.</summary>
    public static JsonObject In(this JsonObject json, int? partition)
    {
        if (partition is not null)
        {
            json.Insert(0, "partition", partition);
        }

        return json;
    }

    /// <summary>Gets the name that <c>--consistency</c> uses.</summary>
    public static string NameOf(ReadLevel level) => level switch
    {
        ReadLevel.LeaseLinearizable => "lease",
        ReadLevel.BoundedStaleness => "bounded",
        ReadLevel.ConsistentPrefix => "prefix",
        _ => $"{level}".ToLowerInvariant(),
    };

    private static JsonObject Committed(WriteDurability durability, NodeId node) =>
        new JsonObject { ["outcome"] = "committed", ["durability"] = $"{durability}" }
            .ServedBy(node, ReadLevel.Linearizable);

    private static JsonObject WithLease(this JsonObject json, long lease)
    {
        if (lease != 0)
        {
            json["lease"] = $"{lease}";
        }

        return json;
    }
}
