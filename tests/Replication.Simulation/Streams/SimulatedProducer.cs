using Replication.Log.Producing;
using Replication.Simulation.Links;
using Replication.Testing.Checkers.Streams;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Streams;

/// <summary>Makes the calls that a <see cref="ProducerState"/> asks for, with several batches in flight, and gives up
/// on some batches.</summary>
internal sealed class SimulatedProducer(GeoWorld world, OperationRecorder history, int number)
{
    private readonly LogConnection _connection = new(world);
    private readonly ProducerState _state = new(maxIdle: TimeSpan.FromSeconds(2));
    private readonly Queue<Batch> _queued = [];
    private long _nextId = number * 1_000_000L;

    private TimeSpan Now => new(world.Timeline.Now / TimeSpan.NanosecondsPerTick);

    /// <summary>Appends until a batch commits that began after a moment.</summary>
    public async Task RunAsync(long end)
    {
        for (bool isDone = false; !isDone || _queued.Count > 0;)
        {
            if (_queued.Count == 0)
            {
                await _connection.DelayAsync(1 + world.Random.Exponential(250)).ConfigureAwait(false);
                Enqueue(world.Random.LogBetween(1, 6));
            }
            else if (_connection.DrawFault(0.25))
            {
                Enqueue(1);
            }

            Batch batch = _queued.Dequeue();
            LogAppendResult result = await SendAsync(batch).ConfigureAwait(false);
            if (result.Outcome != WriteOutcome.Indeterminate)
            {
                history.End(batch.Append, StreamValues.Place(result), result.Outcome == WriteOutcome.Committed);
            }

            for (int i = 0; i < _state.Abandoned; i++)
            {
                _queued.Dequeue();
            }

            isDone = batch.Append.InvokedAt > end && result.Outcome == WriteOutcome.Committed;
        }
    }

    private void Enqueue(long batches)
    {
        for (int i = 0; i < batches; i++)
        {
            int count = (int)world.Random.LogBetween(1, 8);
            bool isGeoAcked = number == 1 && world.West.State.Version > 0;
            bool mustSurvive = isGeoAcked || world.Mode == FailoverMode.None;
            _queued.Enqueue(new(
                history.Begin("append", number, StreamValues.Append(_nextId, count, mustSurvive)),
                StreamValues.Batch(_nextId, count), isGeoAcked ? WriteDurability.GeoAcked(GeoWorld.Link) : default));
            _nextId += count;
        }
    }

    private async Task<LogAppendResult> SendAsync(Batch batch)
    {
        _state.Begin(Now, batch.Bytes);
        do
        {
            if (_state.Next != ProducerStep.Append)
            {
                await PrepareAsync().ConfigureAwait(false);
            }
            else if (await AppendAsync(batch).ConfigureAwait(false) is { } result)
            {
                return result;
            }

            await _connection.DelayAsync(world.Random.Between(1, 100)).ConfigureAwait(false);
        }
        while (!_connection.DrawFault(0.15));
        return _state.GiveUp();
    }

    private async Task PrepareAsync()
    {
        if (_state.Next == ProducerStep.ReadHistory)
        {
            if (await _connection.CallAsync(log => log.GetInfoAsync()).ConfigureAwait(false)
                is (true, { HistoryId: > 0 } info))
            {
                _state.OnHistory(info.HistoryId);
            }

            return;
        }

        if (_state.Next == ProducerStep.RenewSession)
        {
            (RequestId request, LogAppendCondition condition) = (_state.Request, _state.RenewalCondition);
            (bool isOk, LogAppendResult renewal) = await _connection
                .CallAsync(log => log.TryAppendBatchAsync([new(new byte[1])], condition, request))
                .ConfigureAwait(false);
            _state.OnRenewed(isOk ? renewal : new() { Outcome = WriteOutcome.Indeterminate });
            return;
        }

        // Short sessions expire during outages.
        TimeSpan timeout = TimeSpan.FromSeconds(_connection.DrawFault(0.3) ? 1 : 600);
        if (await _connection.CallAsync(log => log.OpenSessionAsync(timeout)).ConfigureAwait(false)
            is (true, { } session))
        {
            _state.OnSession(session.Id);
        }
    }

    private async Task<LogAppendResult?> AppendAsync(Batch batch)
    {
        (bool wasEarly, bool wasUnresolved) = (_state.AwaitsEarlyAttempt, _state.IsUnresolved);
        Task<LogAppendResult> attempt = wasEarly ? batch.EarlyAttempt! : CallAsync(batch, _state.Request);
        while (_queued.ElementAtOrDefault(_state.EarlyCount) is { } next && next.Bytes <= _state.RoomAt(Now))
        {
            next.EarlyAttempt = CallAsync(next, _state.SendEarly(Now, next.Bytes));
        }

        LogAppendResult response = await attempt.ConfigureAwait(false);
        if (wasEarly && response.Outcome == WriteOutcome.Committed)
        {
            world.East.Cluster.Probes.Reached(Probe.ProducerEarlyBatchCommitted);
        }

        LogAppendResult? result = _state.OnAppended(response, Now);
        if (wasUnresolved && result is { Outcome: var outcome })
        {
            world.East.Cluster.Probes.Reached(
                outcome == WriteOutcome.Committed ? Probe.ProducerRetryCommitted : Probe.ProducerSessionLost);
        }

        return result;
    }

    private async Task<LogAppendResult> CallAsync(Batch batch, RequestId request)
    {
        LogAppendCondition condition = _state.Condition;
        (bool isOk, LogAppendResult response) = await _connection.CallAsync(ServeAsync).ConfigureAwait(false);
        return isOk ? response : new() { Outcome = WriteOutcome.Indeterminate };

        async ValueTask<LogAppendResult> ServeAsync(ReplicatedLog log)
        {
            if (_connection.DrawFault(0.03))
            {
                return new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.Overloaded };
            }

            try
            {
                return await log.WithDurability(batch.Durability).TryAppendBatchAsync(batch.Records, condition, request)
                    .ConfigureAwait(false);
            }
            catch (NotPrimaryException)
            {
                return new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NotPrimary };
            }
        }
    }

    private sealed record Batch(StateMachineRecord Append, LogMessage[] Records, WriteDurability Durability)
    {
        public long Bytes => Records.Sum(record => record.Value.Length);

        public Task<LogAppendResult>? EarlyAttempt { get; set; }
    }
}
