using System.Text.Json;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>Turns what the store returns into the results of a collection.</summary>
internal sealed class ItemMapper<T>(CollectionKeys keys, ItemCodec<T> codec)
{
    public JsonItem<T> ItemOf(KeyValueItem item, ReadFacts facts)
    {
        if (item.Table is not null)
        {
            RequireColumns([item]);
        }

        return Map(item, facts);
    }

    public JsonPage<T> PageOf(
        IReadOnlyList<KeyValueItem> items, ReadFacts facts, string? continuationToken, bool listsUnreadable = false)
    {
        RequireColumns(items);
        (List<JsonItem<T>> read, List<UnreadableItem> unreadable) =
            ReadEach(items, item => Map(item, facts), item => item, listsUnreadable);
        return new()
        {
            Items = read,
            Unreadable = unreadable,
            ContinuationToken = continuationToken,
            Level = facts.Level,
            Staleness = facts.Staleness,
            SessionToken = facts.SessionToken,
        };
    }

    public JsonChangeBatch<T> BatchOf(IReadOnlyList<KeyValueChange> changes, string continuationToken)
    {
        (List<JsonChange<T>> read, List<UnreadableItem> unreadable) =
            ReadEach(changes, ChangeOf, change => change.Item with { ModRevision = change.Revision });
        return new() { Changes = read, Unreadable = unreadable, ContinuationToken = continuationToken };
    }

    public static JsonWriteResult<T> ResultOf(string id, T value, ItemOutcome outcome) =>
        outcome.Commit.Result is not { } result
        ? new() { Status = outcome.Status, IndexName = outcome.Commit.IndexName, Durability = outcome.Durability }
        : new()
        {
            Status = outcome.Status,
            Durability = result.Durability,
            SessionToken = result.SessionToken,
            Item = outcome.Put is not { } put ? null : new(id, value, ETags.ItemOf(put.Operation, result.Revision))
            {
                ExpiresAt = put.ExpiresAt,
                Staleness = TimeSpan.Zero,
                SessionToken = result.SessionToken,
            },
        };

    // The rows of a table have the same columns, so one of each is checked.
    private void RequireColumns(IEnumerable<KeyValueItem> items)
    {
        foreach (KeyValueItem row in items.Where(item => item.Table is not null).DistinctBy(item => item.Table))
        {
            RowColumns.RequireAll(row.Value, codec.Shape, row.Table!);
        }
    }

    private JsonItem<T> Map(KeyValueItem item, ReadFacts facts) => new(keys.IdOf(item.Key), ValueOf(item), item)
    {
        ExpiresAt = item.ExpiresAt,
        Level = facts.Level,
        Staleness = facts.Staleness,
        SessionToken = facts.SessionToken,
    };

    // Only the row of a federated database has no revision.
    private T ValueOf(KeyValueItem item) =>
        codec.Read(item.ModRevision > 0 ? item : item with { Value = MemberNames.MapColumns(item.Value, codec.Shape) });

    private (List<TResult> Read, List<UnreadableItem> Unreadable) ReadEach<TSource, TResult>(
        IReadOnlyList<TSource> sources, Func<TSource, TResult> read, Func<TSource, KeyValueItem> itemOf,
        bool listsUnreadable = false)
    {
        (List<TResult> results, List<UnreadableItem> unreadable) = (new(sources.Count), []);
        foreach (TSource source in sources)
        {
            try
            {
                results.Add(read(source));
            }
            catch (JsonException error) when (!listsUnreadable && !codec.Options.SkipUnreadableItems)
            {
                throw new JsonException(
                    $"{error.Message} To read past such items, set JsonCollectionOptions.SkipUnreadableItems.",
                    error.Path, error.LineNumber, error.BytePositionInLine, error.InnerException);
            }
            catch (JsonException error)
            {
                KeyValueItem item = itemOf(source);
                unreadable.Add(new()
                {
                    Id = keys.DisplayIdOf(item.Key),
                    Key = item.Key,
                    ETag = ETags.Of(item),
                    Revision = item.ModRevision,
                    Error = error.Message,
                });
            }
        }

        return (results, unreadable);
    }

    private JsonChange<T> ChangeOf(KeyValueChange change) => new()
    {
        Key = keys.IdOf(change.Item.Key),
        Value = change.IsDelete ? default : codec.Read(change.Item),
        ETag = change.IsDelete ? null : ETags.Of(change.Item),
        IsDelete = change.IsDelete,
        Revision = change.Revision,
    };
}
