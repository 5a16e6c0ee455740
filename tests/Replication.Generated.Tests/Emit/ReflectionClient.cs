namespace Replication.Generated;

/// <summary>Adds the calls that need reflection: those without metadata, and MessagePack.</summary>
internal sealed class ReflectionClient<T> : Client<T>
{
    public override Task SendAsync(Channel channel, string id, object value) => channel switch
    {
        Channel.MessagePack => PackAsync(Prefix + id, (T)value),
        Channel.Put when Options is null => Node.Store.PutJsonAsync(Prefix + id, (T)value),
        Channel.Log when Options is null => AppendAsync(Node.Records.AppendJsonAsync((T)value)),
        _ => base.SendAsync(channel, id, value),
    };

    public override Task<object?> ReceiveAsync(Channel channel, string id)
    {
        Task<T?>? read = channel == Channel.MessagePack ? Node.Store.GetMessagePackAsync<T>(Prefix + id)
            : channel == Channel.Put && Options is null ? Node.Store.GetJsonAsync<T>(Prefix + id)
            : null;
        return read is null ? base.ReceiveAsync(channel, id) : AfterAsync(read, () => read.Result);
    }

    protected override OutboxEvent EventOf(T value) =>
        Options is null ? OutboxEvent.Create("changed", value) : base.EventOf(value);

    protected override T? Read(LogRecord record) => Options is null ? record.ReadJson<T>() : base.Read(record);

    private async Task PackAsync(string key, T value)
    {
        try
        {
            await Node.Store.PutMessagePackAsync(key, value);
        }
        catch (MessagePack.MessagePackSerializationException error)
        {
            throw new NotSupportedException("The serializer itself refuses the type.", error);
        }
    }
}
