using System.Collections.Concurrent;
using Harness.Geo;
using Harness.Regions;
using Harness.Workloads;
using Replication;
using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Checkers.Streams;

namespace Harness.Streams;

/// <summary>Producers and consumers follow the primary of a log with retention. The other clients stay in their
/// region, where they append batches and read the log's end.</summary>
internal sealed class StreamWorkload(LinkedPair pair, bool forcesFailover) : IWorkload, IAsyncDisposable
{
    private const int Instances = 2;
    private static readonly string[] Consumers = ["billing", "search"];
    private static readonly LogRetention Retention = new() { MaxBytes = 16 << 10, WaitUpToBytes = 1L << 30 };

    private readonly GeoReplicationClient _client = new(pair.Regions[0].Options, pair.Regions[1].Options);
    private readonly ConcurrentDictionary<int, LogProducer> _producers = [];
    private readonly List<(ConsumerInstance Instance, Task Run)> _instances = [];
    private readonly CancellationTokenSource _stop = new();
    private CallRecorder? _calls;
    private long _lastId;
    private long _nextStall;
    private int _stalls;
    private long _trimmed;

    public string Model => "streams";

    private IReplicatedLog Log => _client.ReplicatedLog(StreamDeployment.Log);

    public async Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await pair.CreateAsync(cancellationToken);
        _calls = new CallRecorder(client.Recorder);
        for (int number = 0; number < Instances * Consumers.Length; number++)
        {
            ConsumerInstance instance = new(Log, _calls, Consumers[number % Consumers.Length], number);
            _instances.Add((instance, instance.RunAsync(_stop.Token)));
        }

        // Retention waits only for consumers that exist.
        await AwaitConsumersAsync(cancellationToken);
        await Retry.RunAsync(
            "set the retention", token => Log.SetRetentionAsync(Retention, token).AsTask(), cancellationToken);
        await pair.RecoverAsync(cancellationToken);
    }

    public async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        ThrowIfConsumerFailed();
        if (client.Number == 0 && Environment.TickCount64 >= _nextStall)
        {
            _nextStall = Environment.TickCount64 + (long)ConsumerInstance.ClaimTimeout.TotalMilliseconds;
            _instances[_stalls++ % _instances.Count].Instance.Stall();
        }

        Region region = pair.Regions.Single(each => each.Driver == client.Targets.Driver);
        if (client.Number % 4 >= 2)
        {
            await ProduceAsync(client, cancellationToken);
        }
        else if (client.Random.Next(0, 2) == 0 && await IsPrimaryAsync(region, cancellationToken))
        {
            await AppendAsync(default, client.Random.Next(2, 9), isGeoAcked: false, batch =>
                region.Log!.TryAppendBatchAsync(batch, cancellationToken: cancellationToken));
        }
        else
        {
            await ReadEndAsync(client, "end", region, ReadConsistency.ConsistentPrefix, cancellationToken);
        }
    }

    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        // If the consumers do not finish, the checker names a record that they lack.
        await client.ReadAsync("recover", default, async () =>
        {
            await pair.RecoverAsync(cancellationToken);
            await AwaitConsumersAsync(cancellationToken);
            return default;
        });
        ReadConsistency fresh = ReadConsistency.BoundedStaleness(TimeSpan.FromMilliseconds(1));
        foreach (Region region in pair.Regions)
        {
            await ReadEndAsync(client, "final", region, fresh, cancellationToken);
        }
    }

    public Verdict Coverage(History history)
    {
        int refused = history.Operations.Count(operation =>
            operation.F == "commit" && operation.Result == HistoryValue.FromBoolean(false));
        string counts = $"Retention trimmed {_trimmed} records, and {refused} commits of ended claims were refused.";
        return _trimmed > 0 && refused > 0 ? Verdict.Valid(counts) : Verdict.Unknown(counts);
    }

    public IEnumerable<Access> AccessesOf(Operation operation) =>
        operation.F is "append" or "end" ? [new Access(default, operation.F == "end")] : [];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        IEnumerable<Task> producers = _producers.Values.Select(producer => producer.DisposeAsync().AsTask());
        await Task.WhenAll(_instances.Select(each => each.Run).Concat(producers))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _client.Dispose();
        _stop.Dispose();
    }

    private static async Task<bool> IsPrimaryAsync(Region region, CancellationToken token)
    {
        try
        {
            return (await region.Links.GetStatusAsync(token)).Role == GeoRole.Primary;
        }
        catch (ReplicationException)
        {
            return false;
        }
    }

    private static Task ReadEndAsync(
        WorkloadClient client, string f, Region region, ReadConsistency level, CancellationToken token) =>
        client.ReadAsync(f, HistoryValue.FromText(region.Name), async () =>
            new Answer(StreamValues.Place(await region.Log!.SeekAsync(LogStart.End, level, token))));

    private void ThrowIfConsumerFailed()
    {
        if (_instances.Select(each => each.Run).FirstOrDefault(run => run.IsCompleted) is { } ended)
        {
            throw new InvalidDataException($"A consumer stopped by itself: {ended.Exception?.InnerException}");
        }
    }

    private Task AwaitConsumersAsync(CancellationToken stop) => Retry.UntilAsync("consume the log", async token =>
    {
        ThrowIfConsumerFailed();
        LogInfo info = await Log.GetInfoAsync(cancellationToken: token);
        _trimmed = info.FirstPosition - 1;
        return info.Consumers.Count(consumer => consumer.Lag == 0) == Consumers.Length;
    }, stop);

    // The pauses spread the calls over several batches.
    private async Task ProduceAsync(WorkloadClient client, CancellationToken token)
    {
        bool isGeoAcked = client.Number % 8 == 3;
        LogProducer producer = _producers.GetOrAdd(client.Number, _ => Log
            .WithDurability(isGeoAcked ? WriteDurability.GeoAcked(LinkedPair.Link) : default)
            .CreateProducer(new() { DeliveryTimeout = TimeSpan.FromSeconds(5) }));
        List<Task> appends = [];
        for (int left = client.Random.Next(1, 7); left > 0; left--)
        {
            appends.Add(AppendAsync(client.Number, 1, isGeoAcked, batch => producer.TryAppendAsync(batch[0], token)));
            await Task.Delay(client.Random.Next(0, 2), token);
        }

        await Task.WhenAll(appends);
    }

    private async Task AppendAsync(
        HistoryValue producer, int count, bool isGeoAcked, Func<LogMessage[], ValueTask<LogAppendResult>> append)
    {
        long first = Interlocked.Add(ref _lastId, count) - count + 1;
        first += count > 1 && first % 4 == 0 ? StreamValues.FirstLarge : 0;
        HistoryValue argument = StreamValues.Append(first, count, mustSurvive: isGeoAcked || !forcesFailover);
        await _calls!.RecordAsync("append", producer, argument, SendAsync, result => result.Outcome switch
        {
            WriteOutcome.Committed => (HistoryEventType.Ok, StreamValues.Place(result)),
            WriteOutcome.Rejected => (HistoryEventType.Fail, argument),
            _ => (HistoryEventType.Info, argument),
        });

        async ValueTask<LogAppendResult> SendAsync()
        {
            try
            {
                return await append(StreamValues.Batch(first, count));
            }
            catch (Exception error) when (error is NotPrimaryException || WorkloadClient.IsOfStore(error))
            {
                return new()
                {
                    Outcome = error is NotPrimaryException ? WriteOutcome.Rejected : WriteOutcome.Indeterminate,
                };
            }
        }
    }
}
