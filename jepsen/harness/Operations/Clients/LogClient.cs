using System.Collections.Concurrent;
using System.Text;
using Harness.Streams;
using Replication;

namespace Harness.Operations.Clients;

/// <summary>A producer and a named consumer of the log.</summary>
internal sealed class LogClient(IReplicatedLog log, CallRecorder recorder, Incidents incidents)
{
    private const string Consumer = "the consumer";
    private readonly Writer _writer = new(Names.Log, recorder, incidents);
    private readonly ConcurrentDictionary<string, bool> _handled = [];
    private long _position;

    public IReplicatedLog Log => log;

    public Ledger Ledger => _writer.Ledger;

    public int Handled => _handled.Count;

    public Task RunAsync(CancellationToken stop)
    {
        LogConsumerOptions options = new() { Instance = "only", CommitInterval = TimeSpan.FromMilliseconds(250) };
        return Task.WhenAll(
            ProduceAsync(stop),
            incidents.RepeatAsync(Consumer, () => log.CreateConsumer("audit", options).RunAsync(Handle, stop), stop));
    }

    public Task AwaitProgressAsync() => _writer.AwaitProgressAsync();

    public async Task CheckAsync(Losses losses)
    {
        await AwaitProgressAsync();
        DateTimeOffset now = DateTimeOffset.UtcNow;
        List<string> records = await Contents.OfAsync(log);
        string? problem = records.Zip(records.Skip(1))
            .Where(pair => string.CompareOrdinal(pair.First, pair.Second) >= 0)
            .Select(pair => $"In the log, {pair.Second} follows {pair.First}.").FirstOrDefault();
        if ((problem ?? Ledger.Check(records.ToHashSet(), now, losses)) is { } wrong)
        {
            throw new ViolationException("writes", wrong);
        }

        await Eventually.HoldsAsync("consumer", () => records.Find(record => !_handled.ContainsKey(record)) is { } left
            ? $"The consumer has not handled {left}. {incidents.Latest(Consumer)}"
            : null);
    }

    private async Task ProduceAsync(CancellationToken stop)
    {
        // Disposal waits for the last record, also after a failed check has left the cluster down.
        await using LogProducer producer = log.CreateProducer(new() { DeliveryTimeout = TimeSpan.FromSeconds(20) });
        await _writer.RunAsync(Enumerable.InfiniteSequence(0, 1).Select(n => $"record/{n:d6}"), AppendAsync, stop);

        async ValueTask<(WriteOutcome, string)> AppendAsync(string record)
        {
            LogAppendResult result = await producer.TryAppendAsync(Encoding.UTF8.GetBytes(record), stop);
            return (result.Outcome, $"{result.Reason}. {result.Detail}");
        }
    }

    private ValueTask Handle(LogRecord record, CancellationToken cancellationToken)
    {
        if (record.Position > _position + 1)
        {
            incidents.AddViolation("consumer", $"{Consumer} got position {record.Position} after {_position}.");
        }

        _position = Math.Max(_position, record.Position);
        _handled[record.ReadString()] = true;
        return ValueTask.CompletedTask;
    }
}
