namespace Replication.Load.Streams;

/// <summary>A replicated log, written through a producer with default options.</summary>
internal sealed class LogStream(IReplicatedLog log, string name = "replication") : EventStream(name)
{
    public override async Task AppendAsync(int count)
    {
        await using LogProducer producer = log.CreateProducer();
#pragma warning disable CA2012 // The pipeline awaits each result exactly once.
        await PipelineAsync(
            count,
            record => ValueTask.FromResult(producer.TryAppendAsync(record)),
            async result => (await result).EnsureCommitted());
#pragma warning restore CA2012
    }

    public override Task ReplayAsync() => VerifyAsync(log.SubscribeAsync(1), record => record.Value);
}
