using System.Linq.Expressions;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Generated;

/// <summary>A kind of typed write.</summary>
public enum Channel
{
    Add,
    Upsert,
    TransactionUpsert,
    Replace,
    TransactionReplace,
    Put,
    Log,
    Event,
    MessagePack,
}

/// <summary>All pages of a listing.</summary>
public sealed record Listing(List<(string Id, object Value)> Items, List<string> Unreadable)
{
    public IEnumerable<string> Ids => Items.Select(item => item.Id).Concat(Unreadable);
}

/// <summary>Makes the calls of one release. The checks reach the product's typed API only through it.</summary>
public abstract class Client
{
    /// <summary>Gets the status of the last write to the collection.</summary>
    public JsonWriteStatus Status { get; protected set; }

    /// <summary>Gets the position of the record that was appended last.</summary>
    protected long Position { get; private set; }

    public abstract void Open(Node node, string prefix, JsonSerializerOptions? options);

    public abstract Task SendAsync(Channel channel, string id, object value);

    public abstract Task<object?> ReceiveAsync(Channel channel, string id);

    public abstract Task UpdateAsync(string id, Func<object, object> update);

    public abstract Task<Listing> ScanAsync();

    public abstract Task<IndexDefinition> CreateIndexAsync(IndexPlan plan, List<LambdaExpression> members);

    public abstract Task<Listing> LookUpAsync(object?[] values, IndexRange? range, bool descending);

    public abstract Task<Listing> ListProblemsAsync();

    // An async method of a generic class would make the runtime load several more types for each generated one.
    protected static async Task<object?> AfterAsync(Task task, Func<object?> result)
    {
        await task;
        return result();
    }

    protected async Task AppendAsync(Task<long> append) => Position = await append;

    protected async Task CommitAsync(Task<JsonTransactionResult> commit) => Status = (await commit).Status;
}

public class Client<T> : Client
{
    private JsonCollection<T> _items = null!;
    private JsonIndex<T> _index = null!;

    protected Node Node { get; private set; } = null!;

    protected string Prefix { get; private set; } = "";

    protected JsonSerializerOptions? Options { get; private set; }

    private JsonTypeInfo<T> TypeInfo => Options!.GetTypeInfo<T>();

    private JsonCollection<T> Items => _items ??= new(
        Node.Store, Prefix, new JsonCollectionOptions { SerializerOptions = Options, SkipUnreadableItems = true })
    { Outbox = Node.Events };

    public override void Open(Node node, string prefix, JsonSerializerOptions? options) =>
        (Node, Prefix, Options) = (node, prefix, options);

    public override Task SendAsync(Channel channel, string id, object value) => channel switch
    {
        Channel.Add => WriteAsync(Items.AddAsync(id, (T)value)),
        Channel.Upsert => WriteAsync(Items.UpsertAsync(id, (T)value)),
        Channel.Replace => WriteAsync(Items.ReplaceAsync(id, (T)value, "*")),
        Channel.Put => Node.Store.PutJsonAsync(Prefix + id, (T)value, TypeInfo),
        Channel.Log => AppendAsync(Node.Records.AppendJsonAsync((T)value, TypeInfo)),
        Channel.Event => PublishAsync(id, EventOf((T)value)),
        _ => CommitAsync(Items.TransactAsync(tx => DecideAsync(tx, channel, id, (T)value))),
    };

    public override Task<object?> ReceiveAsync(Channel channel, string id)
    {
        if (channel is Channel.Put or Channel.Log or Channel.Event)
        {
            return ReceiveFromHelperAsync(channel, id);
        }

        Task<JsonItem<T>?> read = Items.GetAsync(id);
        return AfterAsync(read, () => read.Result is { } item ? item.Value : null);
    }

    public override Task UpdateAsync(string id, Func<object, object> update) =>
        WriteAsync(Items.UpdateAsync(id, item => (T)update(item!)));

    public override Task<Listing> ScanAsync() => ListAsync(token => Items.GetPageAsync(100, token));

    public override async Task<IndexDefinition> CreateIndexAsync(IndexPlan plan, List<LambdaExpression> members)
    {
        Expression<Func<T, object?>> first = (Expression<Func<T, object?>>)members[0];
        Expression<Func<T, object?>>? second = (Expression<Func<T, object?>>?)members.ElementAtOrDefault(1);
        JsonCollection<T> indexed = plan.IsUnique
            ? Items.WithUniqueIndex("index", first, second, ignoreCase: plan.IgnoresCase)
            : Items.WithIndex("index", first, second, ignoreCase: plan.IgnoresCase);
        await indexed.CreateIndexesAsync();
        _index = indexed.Index("index");
        return _index.Definition;
    }

    public override Task<Listing> LookUpAsync(object?[] values, IndexRange? range, bool descending) =>
        ListAsync(token => _index.GetPageAsync(values, range, descending, pageSize: 5, continuationToken: token));

    public override Task<Listing> ListProblemsAsync() => ListAsync(token => _index.GetProblemsAsync(5, token));

    protected virtual OutboxEvent EventOf(T value) => OutboxEvent.Create("changed", value, TypeInfo);

    protected virtual T? Read(LogRecord record) => record.ReadJson(TypeInfo);

    private static async Task<Listing> ListAsync(Func<string?, Task<JsonPage<T>>> read)
    {
        Listing listing = new([], []);
        string? token = null;
        for (int pages = 0; pages < 100; pages++)
        {
            JsonPage<T> page = await read(token);
            listing.Items.AddRange(page.Items.Select(item => (item.Id, (object)item.Value!)));
            listing.Unreadable.AddRange(page.Unreadable.Select(item => item.Id));
            if ((token = page.ContinuationToken) is null)
            {
                return listing;
            }
        }

        throw new FaultException("a listing does not end", string.Join(' ', listing.Ids.Take(30)));
    }

    private Task<object?> WriteAsync(Task<JsonWriteResult<T>> write) =>
        AfterAsync(write, () => Status = write.Result.Status);

    private async Task PublishAsync(string id, OutboxEvent message)
    {
        await Node.Store.PutAsync(Prefix + id, "{}");
        await Items.DeleteAsync(id, "*", [message]);
    }

    private async Task<object?> ReceiveFromHelperAsync(Channel channel, string id) => channel switch
    {
        Channel.Put => await Node.Store.GetJsonAsync(Prefix + id, TypeInfo),
        Channel.Log => Read(await Node.Records.SubscribeAsync(Position).FirstAsync()),
        _ => Read(await RelayAsync(Prefix + id)),
    };

    private async Task<JsonTransactionDecision> DecideAsync(JsonTransaction tx, Channel channel, string id, T item)
    {
        if (channel == Channel.TransactionUpsert)
        {
            tx.Upsert(Items, id, item);
        }
        else
        {
            await tx.GetAsync(Items, id);
            tx.Replace(Items, id, item);
        }

        return tx.Commit();
    }

    private async Task<LogRecord> RelayAsync(string key)
    {
        using CancellationTokenSource stop = new(TimeSpan.FromMinutes(3));
        Task relay = Items.RunOutboxRelayAsync(cancellationToken: stop.Token);
        LogRecord record = await Node.Events.SubscribeAsync(1, stop.Token)
            .FirstAsync(each => each.Headers[OutboxEvent.KeyHeader] == key);
        await stop.CancelAsync();
        await relay.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return record;
    }
}
